# `make` builds for this machine, or with the CC that you give. `make cross` builds for ARM and MIPS.
include ../flags.mk
CFLAGS ?= -Os
FILES  := main.c net.c net.h $(CLIENT)
BUILD   = $(C99) -D_POSIX_C_SOURCE=200809L $(CFLAGS) $(LDFLAGS) -o $@ $(SOURCES) -lmbedtls -lmbedx509 -lmbedcrypto

$(OUT)/gateway: $(FILES)
	@mkdir -p $(OUT)
	$(CC) $(BUILD)

.PHONY: cross
cross: $(OUT)/gateway-armhf $(OUT)/gateway-mipsel

TARGET_armhf  := arm-linux-gnueabihf
TARGET_mipsel := mipsel-linux-gnu
$(OUT)/gateway-%: $(FILES)
	./sysroot.sh $* $(OUT)/sysroot/$*
	clang --target=$(TARGET_$*) --sysroot=$(OUT)/sysroot/$* -fuse-ld=lld -static $(BUILD)
