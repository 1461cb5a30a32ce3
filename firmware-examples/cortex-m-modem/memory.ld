/* The board has 4 MB of each. These sizes show that a small part is enough. */
MEMORY {
	FLASH (rx) : ORIGIN = 0x00000000, LENGTH = 32K
	RAM (rw) : ORIGIN = 0x20000000, LENGTH = 8K
}
ENTRY(on_reset)

SECTIONS {
	.text : { KEEP(*(.vectors)) *(.text*) *(.rodata*) } > FLASH
	/* The stack comes first, so that an overflow does not run into variables. */
	.stack (NOLOAD) : { . += 2K; stack_top = .; } > RAM
	.bss (NOLOAD) : { bss_begin = .; *(.bss*) *(COMMON) bss_end = .; } > RAM
	.data : { data_begin = .; *(.data*) data_end = .; } > RAM AT > FLASH
	data_image = LOADADDR(.data);
	/DISCARD/ : { *(.ARM.exidx*) }
}
