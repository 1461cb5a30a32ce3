# holdfast: everything a developer runs. `make help` lists the targets.
# CI runs `make test` and nothing else, so a green `make test` here is a green CI.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:

BIN              := $(CURDIR)/bin
export PATH      := $(BIN):$(PATH):/usr/local/sbin:/usr/sbin:/sbin
# Which Go runs: the installed one if it is at least the patch release that go.mod names, else that release, which the go command
# fetches. Where it can't, an installed Go that can build holdfast has to do. `make GOTOOLCHAIN=local …` leaves the choice to you.
define choose_go
want=$$(awk '$$1 == "toolchain" {print $$2}' go.mod); least=go$$(awk '$$1 == "go" {print $$2}' go.mod); \
newer() { [ "$$(printf '%s\n' "$$1" "$$2" | sort -V | tail -n 1)" = "$$1" ]; }; \
have=$$(GOTOOLCHAIN=local go version 2>/dev/null | grep -oE 'go[0-9]+[.0-9]*' | head -n 1) || true; \
if [ -z "$$have" ]; then \
	echo "Go is missing: install $$want or newer from https://go.dev/dl/ and put its bin directory into PATH." >&2; \
elif newer "$$have" "$$want"; then echo local; \
elif GOTOOLCHAIN=$$want go version | grep -qwF "$$want"; then echo "$$want"; \
elif newer "$$have" "$$least"; then \
	echo "$$want can't be fetched: going on with the installed $$have, which has faults that are known. Install $$want from https://go.dev/dl/ for anything but a trial." >&2; \
	echo local; \
else \
	echo "holdfast needs $$least or newer. Installed is $$have, and $$want can't be fetched: install it from https://go.dev/dl/, or let the go command reach a module proxy (GOPROXY)." >&2; \
fi
endef
ifneq ($(origin GOTOOLCHAIN),command line)
ifneq ($(filter-out help clean labels,$(MAKECMDGOALS)),)
export GOTOOLCHAIN := $(shell $(choose_go))
ifeq ($(GOTOOLCHAIN),)
$(error There is no Go that can build holdfast, see above)
endif
endif
endif

VERSION          ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS          := -X main.version=$(VERSION)
GOLANGCI_VERSION := 2.15.0
MQTTJS           := internal/system/testdata/clients/js
GOVULNCHECK      := golang.org/x/vuln/cmd/govulncheck@v1.9.0
BENCHSTAT        := golang.org/x/perf/cmd/benchstat@v0.0.0-20260908200009-22c9c6c9d4da

# Each other way to build compiles all dependencies again. So whatever needs no race detector is built like the binary.
STATIC := env CGO_ENABLED=0 GOFLAGS="$$(go env GOFLAGS) -trimpath"
# `make vet` has all the checks that `go test` would repeat for each way to build.
GOTEST := go test -vet=off

# How long each fuzz target runs, and which packages `fuzz`, `bench` and `bench-compare` look at.
FUZZTIME ?= 4s
PKG      ?= ./...
BENCH    ?= .
COUNT    ?= 10
# Arguments handed on to the program: make run ARGS='--log-level debug'
ARGS     ?=

.PHONY: help
help: ## List the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-14s %s\n", $$1, $$2}'

.PHONY: build
build: ## Build bin/holdfast, a static binary
	@mkdir -p $(BIN)
	$(STATIC) go build -ldflags '$(LDFLAGS)' -o $(BIN)/holdfast ./cmd/holdfast

.PHONY: run
run: build ## Build and start the broker on 127.0.0.1:1883, operators' API on 127.0.0.1:8088
	exec $(BIN)/holdfast serve $(ARGS)

.PHONY: test
test: all-tools check-fmt vet lint vulncheck race full-size fuzz system firmware ## Everything CI runs
	@echo
	@echo "==== make test: all passed ===="
	@awk '$$1 == "ok" {n++} END {printf "unit tests:   %d packages, race detector on, order shuffled\n", n}' $(BIN)/race.log
	@awk '$$1 == "fuzzed" {n++} END {printf "fuzz targets: %d, $(FUZZTIME) each\n", n}' $(BIN)/fuzz.log
	@awk '$$1 == "ok" && !seen[$$2]++ {n++} END {printf "end to end:   %d packages against the built binary\n", n}' $(BIN)/system.log
	@awk '/^--- PASS/ {n++} END {printf "firmware:     %d tests of the C client and its examples\n", n}' $(BIN)/firmware.log

.PHONY: check-fmt
check-fmt: ## Fail where gofmt would change a file
	@out=$$(gofmt -s -l $$(git ls-files --cached --others --exclude-standard '*.go')); \
	if [ -n "$$out" ]; then echo "gofmt -s would change:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet: ## go vet, end-to-end tests included
	$(STATIC) go vet -tags system,firmware ./...

.PHONY: lint
lint: ## golangci-lint with .golangci.yml
	@command -v golangci-lint >/dev/null || { echo "golangci-lint is missing: run 'make install-tools'"; exit 1; }
	$(STATIC) golangci-lint run ./...

# Now and then, two threads use one state of the race detector while a test's synthetic clock runs, and it crashes
# (https://go.dev/issue/78156). One of its own checks fails, or the trace begins at goroutine 0, in a bubble. Such packages run
# once more, and have to pass. This lists them, and fails if anything else has failed.
crashed = awk '/^goroutine 0 .*synctest bubble|^ThreadSanitizer: CHECK failed/ {crash = 1} /^ *--- FAIL|^WARNING: DATA RACE|^panic:/ {fail = 1} \
	$$1 == "ok" || $$1 == "FAIL" && NF > 1 {if ($$1 == "FAIL") {if (crash && !fail) print $$2; else bad = 1} crash = fail = 0} \
	END {exit bad}'

# The longest package goes first, or it would run alone at the end. By default each one sleeps a second before it exits.
.PHONY: race
race: export GORACE += atexit_sleep_ms=50
race: ## Unit tests with the race detector, in random order
	@mkdir -p $(BIN)
	@$(GOTEST) -race -shuffle=on $(if $(filter ./...,$(PKG)),./storage/badger) $(PKG) 2>&1 | tee $(BIN)/race.log || { \
		again=$$($(crashed) $(BIN)/race.log) || exit 1; \
		echo "== once more: the race detector itself crashed in $$again"; \
		$(GOTEST) -race -shuffle=on $$again 2>&1 | tee -a $(BIN)/race.log; }

.PHONY: full-size
full-size: ## The tests that the race detector runs at a fraction of their size, or not at all
	$(STATIC) $(GOTEST) -run 'TestMillionRetained|TestReceiveMaximumOne|TestScriptsOnCluster' ./broker/mqtt

# Go 1.26 takes the end of the time for a fault when a worker is busy then (https://go.dev/issue/75804, mended in
# 1.27), and writes no failing input. Such a target runs again, up to three times, and has to pass. By default an input may take a minute
# to be made smaller, and does where coverage differs from run to run, as with pools: nothing else would be tried meanwhile.
fuzzone = $(GOTEST) -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x "$$pkg" </dev/null 2>&1 | tee $(BIN)/fuzz.one

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (default 4s)
	@mkdir -p $(BIN)
	@: > $(BIN)/fuzz.log
	@go list -f '{{range .TestGoFiles}}{{println $$.ImportPath $$.Dir .}}{{end}}{{range .XTestGoFiles}}{{println $$.ImportPath $$.Dir .}}{{end}}' $(PKG) | \
		while read -r pkg file; do sed -nE "s,^func (Fuzz[[:alnum:]_]*)\(.*,$$pkg \1,p" "$${file% *}/$${file##* }"; done > $(BIN)/fuzz.targets
	@while read -r pkg target; do \
		echo "== $$target in $$pkg, $(FUZZTIME)"; \
		for try in 1 2 3 4; do \
			if $(call fuzzone); then break; fi; \
			grep -q '^    context deadline exceeded$$' $(BIN)/fuzz.one && ! grep -q 'Failing input' $(BIN)/fuzz.one && [ $$try -lt 4 ] || exit 1; \
			echo "== once more: the time was over while a worker was at it"; \
		done; \
		echo "fuzzed $$pkg $$target" >> $(BIN)/fuzz.log; \
	done < $(BIN)/fuzz.targets

# Two packages run side by side. The crash tests keep processors and disk so busy that a cluster beside them may lose its
# leaders. So they run with TestIdle, which mostly waits, and all other tests have the machine to themselves.
SIDE_BY_SIDE := ^Test(Kill|CutFile|Chaos|Idle)
endtoend = SYSTEM_TEST_BINARY=$(BIN)/holdfast $(GOTEST) -race -count=1 -shuffle=on -timeout 30m -tags system $(1) \
	-exec "env CGO_ENABLED=0 'GOFLAGS=$$(go env GOFLAGS) -trimpath'" ./internal/system/... ./internal/crash 2>&1

.PHONY: system
system: build ## End-to-end tests: the real binary, Paho's clients and mosquitto's
	@for tool in mosquitto mosquitto_pub mosquitto_sub; do \
		command -v $$tool >/dev/null || { echo "$$tool is missing: run 'make install-tools'"; exit 1; }; done
	$(call endtoend,-skip '$(SIDE_BY_SIDE)') | tee $(BIN)/system.log
	$(call endtoend,-run '$(SIDE_BY_SIDE)') | tee -a $(BIN)/system.log

# The tests mostly wait for devices, so more of them run at once than there are cores.
.PHONY: firmware
firmware: firmware-tools build ## Build the C client and its examples, and run them against the real binary
	$(MAKE) -s -j $$(nproc) -C firmware-examples OUT=$(BIN)/firmware
	SYSTEM_TEST_BINARY=$(BIN)/holdfast $(STATIC) $(GOTEST) -count=1 -v -parallel 8 -tags system,firmware -run '^TestFirmware' ./internal/system 2>&1 | \
		grep -v '^=== ' | tee $(BIN)/firmware.log

# How often `crash` kills the server, and the seed of its random moments (printed by each run).
CRASH_ROUNDS ?= 60
CRASH_SEED   ?=

.PHONY: crash
crash: build ## Kill the server CRASH_ROUNDS times (default 60) under load and look for what is lost
	SYSTEM_TEST_BINARY=$(BIN)/holdfast CRASH_ROUNDS=$(CRASH_ROUNDS) CRASH_SEED=$(CRASH_SEED) \
		go test -count=1 -timeout 60m -v -tags system ./internal/crash

# How long `chaos` runs with each number of nodes. CRASH_SEED brings the faults of an earlier run again.
CHAOS_MINUTES ?= 30
CHAOS_NODES   ?= 3 5
# Messages a second that its bulk publishers offer.
CHAOS_RATE    ?= 6000

# The program with a clock that the test can set. It takes the installed Go: the files of a fetched one can't be replaced.
.PHONY: chaos-binary
chaos-binary:
	@mkdir -p $(BIN)/chaos
	@export GOTOOLCHAIN=local; time=$$(go env GOROOT)/src/time; \
	sed 's/:= runtimeNow()/:= shiftedNow()/' $$time/time.go > $(BIN)/chaos/time.txt; \
	grep -q shiftedNow $(BIN)/chaos/time.txt || { echo "time.Now has changed in this Go: see internal/crash/testdata/clock.go"; exit 1; }; \
	printf '{"Replace": {"%s/time.go": "%s", "%s/shifted.go": "%s"}}' $$time $(BIN)/chaos/time.txt $$time internal/crash/testdata/clock.go > $(BIN)/chaos/overlay.json; \
	CGO_ENABLED=0 go build -overlay $(BIN)/chaos/overlay.json -o $(BIN)/chaos/holdfast ./cmd/holdfast

.PHONY: chaos
chaos: install-tools chaos-binary ## Clusters of 3 and 5 nodes under random faults, CHAOS_MINUTES (default 30) each; needs root
	for nodes in $(CHAOS_NODES); do \
		SYSTEM_TEST_BINARY=$(BIN)/chaos/holdfast CHAOS_NODES=$$nodes CHAOS_MINUTES=$(CHAOS_MINUTES) CHAOS_RATE=$(CHAOS_RATE) CRASH_SEED=$(CRASH_SEED) \
		go test -count=1 -timeout 0 -v -tags system -run '^TestChaos$$' ./internal/crash || exit 1; done

# The database of vulnerabilities. Without VULNDB it is the one of the day in VULNDBMODULE, so that the answer does not change
# without a change here; VULNDB=https://vuln.go.dev is that of today, and file:///DIRECTORY a copy.
VULNDBMODULE := golang.org/x/vulndb@v0.0.0-20261105234957-e22db6528018
VULNDB       ?=

.PHONY: vulncheck
vulncheck: ## Known vulnerabilities that the code reaches, by VULNDB (default: the database of a fixed day)
	@db='$(VULNDB)'; \
	[ -n "$$db" ] || db=file://$$(go mod download -json $(VULNDBMODULE) | awk -F '"' '$$2 == "Dir" {print $$4}')/data/osv; \
	$(STATIC) go run $(GOVULNCHECK) -db "$$db" -tags system -test ./...

.PHONY: labels
labels: ## MQTT labels that are cited in the code and by no test
	@code=$$(git ls-files 'broker/*.go' | grep -v _test.go | xargs grep -ohE '(v5|v3\.1\.1) \[MQTT-[0-9.-]+\]' | sort -u); \
	tests=$$(git ls-files 'broker/*_test.go' 'broker/*testdata*' | xargs grep -ohE '(v5|v3\.1\.1) \[MQTT-[0-9.-]+\]' | sort -u); \
	comm -23 <(echo "$$code") <(echo "$$tests")

.PHONY: bench
bench: ## Go benchmarks of PKG matching BENCH, then bench-durable
	go test -run '^$$' -bench '$(BENCH)' -benchmem $(PKG)
	@$(MAKE) --no-print-directory bench-durable

# Sessions of `bench-durable`, how long its pairs are measured, and where the server keeps its data: a fresh directory
# beside the binary for each run unless DATA says otherwise (DATA=memory). The Sessions sleep a second after their clients have left. A directory in RAM would measure no disk.
SESSIONS ?= 100000
DURATION ?= 10s
DATA     ?=

.PHONY: bench-durable
bench-durable: build ## The durable store: QoS 1 pairs, the same with late PUBACKs, and SESSIONS sleeping Sessions
	@pid=; dir=; stop() { [ -z "$$pid" ] || { kill $$pid 2>/dev/null || true; wait $$pid || true; }; rm -rf "$$dir"; pid=; }; \
	trap stop EXIT; \
	measure() { \
		dir=$$(mktemp -d $(BIN)/durable.XXXXXX); data='$(DATA)'; data=$${data:-$$dir/data}; : > "$$dir/log"; \
		flash=30s; [ "$$1" != sleepers ] || flash=1s; \
		HOLDFAST_BROKER_FLASH_TIMEOUT=$$flash \
		$(BIN)/holdfast serve --listen mqtt://127.0.0.1:0 --api off --data "$$data" 2>"$$dir/log" & pid=$$!; \
		until grep -q msg=ready "$$dir/log"; do kill -0 $$pid 2>/dev/null || { cat "$$dir/log"; exit 1; }; sleep 0.1; done; \
		if [ "$$1" = sleepers ] && [ -d "$$data" ]; then set -- "$$@" --data "$$data"; fi; \
		$(BIN)/holdfast bench "$$@" --url "$$(grep -om1 'mqtt://[0-9.:]*' "$$dir/log")" --pid $$pid; \
		stop; echo; \
	}; \
	measure durable --duration $(DURATION); \
	echo "PUBACKs of the subscribers held back: every message goes to disk"; \
	measure durable --duration $(DURATION) --hold-acks 20ms; \
	measure sleepers --sessions $(SESSIONS) --keep

.PHONY: bench-peers
bench-peers: build ## holdfast and Debian's mosquitto in turn, several rounds, with ratios
	@command -v mosquitto >/dev/null || { echo "mosquitto is missing: run 'make install-tools'"; exit 1; }
	$(BIN)/holdfast bench peers $(ARGS)

.PHONY: bench-floods
bench-floods: build ## What floods cost clients that are connected already, against the same floods to a dummy
	$(BIN)/holdfast bench floods $(ARGS)

.PHONY: bench-compare
bench-compare: ## Go benchmarks of REF (default HEAD~1) against the working tree, through benchstat
	@ref=$${REF:-HEAD~1}; dir=$$(mktemp -d); \
	trap 'git worktree remove --force "$$dir/tree" >/dev/null 2>&1 || true; rm -rf "$$dir"' EXIT; \
	git worktree add --detach "$$dir/tree" "$$ref" >/dev/null; \
	echo "== $$ref"; \
	(cd "$$dir/tree" && go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) $(PKG)) | tee "$$dir/old.txt"; \
	echo "== working tree"; \
	go test -run '^$$' -bench '$(BENCH)' -benchmem -count $(COUNT) $(PKG) | tee "$$dir/new.txt"; \
	go run $(BENCHSTAT) "$$dir/old.txt" "$$dir/new.txt"

# Installs the Debian packages in the shell array `missing`.
define install_missing
if [ $${#missing[@]} -gt 0 ]; then \
	as_root=(); \
	if [ "$$(id -u)" -ne 0 ]; then \
		command -v sudo >/dev/null || { echo "missing Debian packages: $${missing[*]}; install them as root and run this again"; exit 1; }; \
		as_root=(sudo); \
	fi; \
	command -v apt-get >/dev/null || { echo "missing: $${missing[*]}; this system has no apt-get, install them by its own means"; exit 1; }; \
	"$${as_root[@]}" apt-get -o Acquire::Retries=3 update -q; \
	"$${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 install -q -y --no-install-recommends "$${missing[@]}"; \
fi
endef

# The linter compiles while apt waits for the network and the disk.
.PHONY: all-tools
all-tools:
	@$(MAKE) --no-print-directory linter & trap wait EXIT; $(MAKE) --no-print-directory test-tools firmware-tools; wait $$!

.PHONY: install-tools
install-tools: test-tools linter ## Install what the tests of the Go code need and is missing (Debian packages, mqtt.js, golangci-lint)

# The race detector needs a C compiler; the end-to-end tests need a browser, mosquitto, and client libraries in C, Python and
# JavaScript (internal/system/testdata/clients). Debian's own python3 sees Debian's Python packages, another may not.
.PHONY: test-tools
test-tools:
	@missing=(); \
	gcc -E -include stdio.h -x c /dev/null >/dev/null 2>&1 || missing+=(gcc libc6-dev); \
	command -v curl >/dev/null || missing+=(curl); \
	command -v mount >/dev/null || missing+=(mount); \
	command -v mosquitto >/dev/null || missing+=(mosquitto); \
	command -v mosquitto_pub >/dev/null && command -v mosquitto_sub >/dev/null || missing+=(mosquitto-clients); \
	gcc -E -include mosquitto.h -x c /dev/null >/dev/null 2>&1 || missing+=(libmosquitto-dev); \
	gcc -E -include MQTTAsync.h -x c /dev/null >/dev/null 2>&1 || missing+=(libpaho-mqtt-dev); \
	/usr/bin/python3 -c 'import paho.mqtt.client' 2>/dev/null || missing+=(python3-paho-mqtt); \
	command -v ip >/dev/null || missing+=(iproute2); \
	command -v nft >/dev/null || missing+=(nftables); \
	command -v mkfs.ext4 >/dev/null || missing+=(e2fsprogs); \
	command -v openssl >/dev/null || missing+=(openssl); \
	command -v chromium >/dev/null || missing+=(chromium); \
	command -v node >/dev/null || missing+=(nodejs); \
	command -v npm >/dev/null || missing+=(npm); \
	$(install_missing)
	@mkdir -p $(BIN)
	@if ! cmp -s $(MQTTJS)/package-lock.json $(BIN)/mqttjs/installed; then \
		mkdir -p $(BIN)/mqttjs; \
		cp $(MQTTJS)/package.json $(MQTTJS)/package-lock.json $(BIN)/mqttjs; \
		(cd $(BIN)/mqttjs && npm ci --ignore-scripts --no-audit --no-fund); \
		cp $(MQTTJS)/package-lock.json $(BIN)/mqttjs/installed; \
	fi

.PHONY: linter
linter:
	@if ! $(BIN)/golangci-lint version 2>/dev/null | grep -qF '$(GOLANGCI_VERSION)'; then \
		echo "building golangci-lint $(GOLANGCI_VERSION) into bin (takes some minutes)"; \
		GOBIN=$(BIN) $(STATIC) go install -ldflags=-w github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$(GOLANGCI_VERSION); \
	fi

# One clang compiles for all processors, and is a fraction of the size of a gcc for each.
.PHONY: firmware-tools
firmware-tools: ## Install what `make firmware` needs and is missing (clang, QEMU, mbedTLS, lwIP)
	@missing=(); \
	command -v gcc >/dev/null || missing+=(gcc libc6-dev); \
	command -v clang >/dev/null || missing+=(clang); \
	command -v ld.lld >/dev/null || missing+=(lld); \
	compgen -G "$$(clang -print-resource-dir 2>/dev/null)/lib/*/libclang_rt.fuzzer*" >/dev/null || missing+=(libclang-rt-dev); \
	command -v qemu-arm >/dev/null && command -v qemu-mipsel >/dev/null || missing+=(qemu-user); \
	command -v qemu-system-arm >/dev/null || missing+=(qemu-system-arm); \
	[ -e /usr/include/mbedtls/ssl.h ] || missing+=(libmbedtls-dev); \
	[ -e /usr/include/lwip/lwipopts.h ] || missing+=(liblwip-dev); \
	$(install_missing)

.PHONY: generate
generate: ## Write generated files anew: reference pages in docs, new promises in api/next
	go generate ./...

.PHONY: clean
clean: ## Remove what the targets above have built; stored messages (holdfast-data) stay
	rm -rf $(BIN)
	go clean -testcache
