# What all builds here share. OUT is the directory for what they make.
OUT      ?= build
WARNINGS ?= -Wall -Wextra -Wshadow -Wconversion -pedantic
C99      := -std=c99 $(WARNINGS) $(STRICT) -I..
CLIENT   := ../holdfast.c ../holdfast.h ../flags.mk Makefile
SOURCES   = $(filter %.c,$^)
.DELETE_ON_ERROR:
