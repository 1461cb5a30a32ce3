include ../flags.mk
# With -meabi gnu, clang calls memcpy and memset by these names. startup.c has them.
ARM_CC ?= clang --target=thumbv7m-none-eabi -meabi gnu
ARM    := $(ARM_CC) -mcpu=cortex-m3 -mthumb -Os -ffreestanding $(C99)

$(OUT)/device.elf: main.c modem.c board.c startup.c modem.h board.h memory.ld $(OUT)/holdfast-m3.o
	$(ARM) -nostdlib -T memory.ld -o $@ $(SOURCES) $(OUT)/holdfast-m3.o

$(OUT)/holdfast-m3.o: $(CLIENT)
	@mkdir -p $(OUT)
	$(ARM) -fstack-usage -ffunction-sections -c -o $@ $(SOURCES)
