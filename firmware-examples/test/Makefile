# The programs that internal/system/firmware_*_test.go runs. All have ASan and UBSan, and end at the first finding.
include ../flags.mk
# The ASan of clang 14 can collide with a program that the kernel has put at a random address.
SANITIZED := $(C99) -g -no-pie -fsanitize=address,undefined -fno-sanitize-recover=all
ESP32     := ../esp32/main/device.c ../esp32/main/transport.c
LWIP      := -D_DEFAULT_SOURCE -isystem /usr/include/lwip
$(shell mkdir -p $(OUT))

.PHONY: all
all: $(addprefix $(OUT)/,client_test modem_test decode fuzz lwip_device)

$(OUT)/client_test: client_test.c check.h fake.h $(CLIENT)
	clang $(SANITIZED) -o $@ $<

$(OUT)/decode: decode.c $(CLIENT)
	clang $(SANITIZED) -o $@ $<

$(OUT)/modem_test: modem_test.c check.h $(wildcard ../cortex-m-modem/*.[ch]) $(CLIENT)
	clang $(SANITIZED) -o $@ $<

$(OUT)/fuzz: fuzz.c check.h $(CLIENT)
	clang $(SANITIZED) -O1 -fsanitize=fuzzer -o $@ $(SOURCES)

# Debian's lwIP is built without DNS, so that branch is only compiled.
$(OUT)/lwip_device: lwip_device.c $(ESP32) $(ESP32:.c=.h) $(CLIENT)
	clang $(C99) $(LWIP) -DLWIP_DNS=1 -fsyntax-only $(ESP32)
	clang $(SANITIZED) $(LWIP) -o $@ $(SOURCES) -llwip -pthread
