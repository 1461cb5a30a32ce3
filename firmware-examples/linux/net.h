/* A transport over POSIX sockets, with or without mbedTLS 2.28. The program must ignore SIGPIPE. */
#ifndef NET_H
#define NET_H

#include <mbedtls/ctr_drbg.h>
#include <mbedtls/entropy.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>

#include "holdfast.h"

struct net {
	mbedtls_net_context socket; /* socket.fd is for poll(); -1 without a connection */
	bool tls;
	mbedtls_ssl_context ssl;
	mbedtls_ssl_config config;
	mbedtls_x509_crt authorities, certificate;
	mbedtls_pk_context key;
	mbedtls_entropy_context entropy;
	mbedtls_ctr_drbg_context random;
};

/* Prepares net for plain TCP. It lives as long as the program. */
hf_transport net_init(struct net *net);

/* Turns TLS on. The files are PEM; cert_file and key_file may both be NULL. Prints the cause if it returns false. */
bool net_use_tls(struct net *net, const char *ca_file, const char *cert_file, const char *key_file);

#endif
