# Pharos. `make lab` shows the product, `make test` proves it; `make help` lists the rest.

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

export GO ?= go
LAB ?= anycast
PACKAGE_DIR ?= $(CURDIR)/bin/packages
CHECKS ?= check vulncheck test test-package-systems
NFPM ?= bin/nfpm

# Go compiles each package once for each set of flags, so all builds share these. Only bin/pharos uses the CPU profile.
PLAIN := CGO_ENABLED=0 GOFLAGS='$(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -pgo=off'
GOFUMPT     := $(GO) run mvdan.cc/gofumpt@v0.12.0
STATICCHECK := $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2
SOURCES := cmd node bgp vip proxy cluster lab
TEST := lab/presubmit/test.sh
# Tests download nothing, so all that they need is a prerequisite of their target.
GO_TEST_DEPS   := deps-go bin/gotestsum
RACE_TEST_DEPS := deps-lab deps-test deps-failover deps-bench $(GO_TEST_DEPS) bin/tofu
LAB_TEST_DEPS  := bin/nfpm bin/router-trixie bin/peers bin/curl bin/kubernetes $(if $(filter test-kernels,$(MEANWHILE)),deps-kernels)

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-20s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build the static binary, bin/pharos
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '-s -w' -o bin/pharos ./cmd/pharos
build-bench: ## build the benchmarks, bin/pharos-bench
	$(PLAIN) $(GO) build -ldflags '-s -w' -o bin/pharos-bench ./cmd/pharos-bench

lab: deps-lab build ## three nodes, a router, a failover drill; leaves the lab up
	@lab/demo.sh $(LAB)
lab-kubernetes: deps-lab build build-bench bin/kubernetes ## the same lab with a real Kubernetes, and a Service of type LoadBalancer
	@bin/pharos lab down --lab $(LAB) >/dev/null
	@bin/pharos lab up --lab $(LAB)
	@bin/pharos-bench kubernetes --lab $(LAB)
lab-down: build ## remove every trace of the lab
	@bin/pharos lab down --lab $(LAB)
images: deps-lab build ## the lab's container images; FRR_IMAGE=quay.io/frrouting/frr:10.2.1 replaces the installed FRR
	@command -v docker >/dev/null || { echo "there is no docker: apt-get install docker.io" >&2; exit 1; }
	@lab/images/build.sh node bin/pharos
	@lab/images/build.sh router $(FRR_IMAGE)

unit: $(GO_TEST_DEPS) ## the quick tests, which need neither root nor other programs
	@$(TEST) unit
test: $(RACE_TEST_DEPS) $(LAB_TEST_DEPS) build build-bench ## all tests: with the race detector, and labs with the real FRR
	@$(TEST) all $(MEANWHILE)
test-race: $(RACE_TEST_DEPS) ## the tests with the race detector; PAUSE=300 or STALL=300 delays processes or threads at random
	@$(TEST) race
test-drills: deps-lab deps-test $(GO_TEST_DEPS) build ## each drill alone, and those that matter most REPEAT=5 times
	@$(TEST) drills
test-under-load: ## all tests RUNS=10 times, while other work takes the CPUs for BUSY=10 percent of the time
	@lab/presubmit/underload.sh '$(or $(RUNS),10)' '$(or $(BUSY),10)' '$(MAKE) --no-print-directory test'
test-kernels: deps-kernels deps-go build ## the packet tests on Debian 12's kernels, and the service on the newest, without KVM
	@GOPROXY=off lab/kernels/test.sh bin/kernels
test-package-systems: deps-lab deps-test $(GO_TEST_DEPS) bin/nfpm build bin/debian-bookworm bin/debian-trixie ## the package on Debian 12 and 13, built twice
	@$(TEST) packages

check: lint ## format, vet, lint, and drift of generated files
	@$(MAKE) --no-print-directory drift
lint:
	@out=$$($(GOFUMPT) -l $(SOURCES)); [ -z "$$out" ] || { echo "not formatted (run \`make fmt\`):"; echo "$$out"; exit 1; }
	$(PLAIN) $(GO) vet ./...
	$(PLAIN) $(STATICCHECK) ./...
drift: deps-generate
	@$(PLAIN) lab/presubmit/generate.sh --check
	$(GO) mod tidy -diff
vulncheck: ## known vulnerabilities in code that the program calls; asks vuln.go.dev, or the copy at the URL VULNDB
	$(PLAIN) $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 $(if $(VULNDB),-db $(VULNDB)) ./cmd/pharos
fmt: ## format the code
	$(GOFUMPT) -w $(SOURCES)
generate: deps-generate ## regenerate the API's code, the BPF programs and the references
	@$(PLAIN) lab/presubmit/generate.sh

bench: deps-lab deps-bench build build-bench bin/peers ## CPU time compared with HAProxy and nginx; CHECK=1 fails on a regression; RECORD=1 records the ratios
	@bin/pharos-bench proxy --peers $(CURDIR)/bin/peers --interleave $(if $(CHECK),--check) $(if $(RECORD),--record lab/bench/goal/ratios.txt)
bench-failover: deps-lab deps-failover build build-bench ## failovers compared with keepalived and FRR; CHECK=1 fails on a missed goal
	@bin/pharos-bench failover $(if $(CHECK),--check)
bench-idle: deps-lab deps-failover build build-bench ## an idle node compared with HAProxy, keepalived and BIRD; CHECK=1 and RECORD=1 as for bench
	@bin/pharos-bench idle $(if $(CHECK),--check) $(if $(RECORD),--record lab/bench/goal/ratios.txt)
bench-l4: deps-lab deps-failover build build-bench ## a forwarded connection compared with nftables and HAProxy; CHECK=1 and RECORD=1 as for bench
	@bin/pharos-bench l4 $(if $(CHECK),--check) $(if $(RECORD),--record lab/bench/goal/ratios.txt)
bench-million: deps-bench build build-bench ## one node holds COUNT idle connections (default 1000000), in a virtual machine if necessary
	@lab/bench/million/run.sh bin '$(or $(COUNT),1000000)' $(if $(REST),--rest '$(REST)')
profile: deps-lab deps-bench build-bench ## record the CPU profile that the compiler optimizes the binary for
	@$(PLAIN) lab/bench/profile.sh

package: $(NFPM) ## deb, rpm and container images for amd64 and arm64, with checksums and SBOMs, in bin/packages
	@NFPM="$(abspath $(NFPM))" cmd/pharos/packaging/package.sh $(PACKAGE_DIR)
release: ## check, build and package the version of cmd/pharos/VERSION, write its notes, and tag it here
	@CHECKS="$(CHECKS)" cmd/pharos/packaging/release.sh $(PACKAGE_DIR)

# What the targets above need: Debian's packages, Go's modules, tools, OpenTofu, Kubernetes, and other Debian releases.
deps-%:
	@lab/deps.sh $*
bin/gotestsum: Makefile
	$(PLAIN) GOBIN=$(CURDIR)/bin $(GO) install gotest.tools/gotestsum@v1.13.0
bin/nfpm: Makefile
	$(PLAIN) GOBIN=$(CURDIR)/bin $(GO) install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
bin/tofu:
	@lab/deps.sh tofu
bin/kubernetes:
	@lab/deps.sh kubernetes
bin/peers: | deps-bench
	@lab/images/debian-root.sh unstable $(CURDIR)/$@ haproxy nginx-light libnginx-mod-stream libnginx-mod-http-brotli-filter
bin/curl: | deps-test
	@lab/images/debian-root.sh unstable $(CURDIR)/$@ curl
bin/router-trixie: | deps-test
	@lab/images/debian-root.sh trixie $(CURDIR)/$@
bin/debian-%: | deps-test
	@VARIANT=apt lab/images/debian-root.sh $* $(CURDIR)/$@ systemd iproute2 nftables procps rpm
