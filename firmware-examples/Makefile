# Builds all examples and their tests. `make firmware`, one directory up, also installs the tools and runs everything.
OUT ?= build
PARTS := linux cortex-m-modem test

.PHONY: all $(PARTS)
all: $(PARTS)

linux: GOALS = $(abspath $(OUT))/gateway cross
$(PARTS):
	$(MAKE) -C $@ STRICT=-Werror OUT=$(abspath $(OUT)) $(GOALS)
