# The targets a user needs; `make help` lists them. CMake presets do the work.
.DEFAULT_GOAL := help
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
# A compiler can take 2 GB. Docker Desktop, for one, has more cores than memory for that.
JOBS ?= $(shell awk -v cores="$$(nproc)" '/^MemTotal/ {jobs = int($$2 / 1900000); print (jobs < 1 ? 1 : jobs < cores ? jobs : cores)}' /proc/meminfo)
# ON makes warnings errors. A newer compiler's warnings must not stop a user's build.
export KDB_WERROR ?= $(if $(CI),ON,OFF)
# The process tests draw their seeds if this is empty.
TEST_SEED ?= 1
# The lanes of cmake/Tests.cmake, in which tests mostly wait, come on top of the cores.
TEST_JOBS ?= $(shell echo $$((2 * $(JOBS) + 1)))
LIMITS := scripts/checks/test_limits.sh
CTEST := $(LIMITS) env KDB_TEST_SEED=$(TEST_SEED) ctest --output-on-failure --no-tests=error
DEMO_DIR ?= build/demo
DEMO_PORT ?= 12306
DEMO_GROUPS ?= 1
FUZZ_SECONDS ?= 60
MINUTES ?= 3
SEEDS ?= 2000
SANITIZE_PACKAGES ?= 0
SANITIZE_SECONDS ?= 0
VERSION := $(shell awk '/^project/ {print $$3}' CMakeLists.txt)
IMAGE ?= eraftkdb/eraftkdb:$(VERSION)

.PHONY: help version build-deps deps test-deps build package package-test image release kind-up kind-down kube-tools manifests test lint
.PHONY: quick-test-deps core-test-deps s3-test-deps client-test-deps test-full test-quarter test-clients test-all image-programs image-test archive archive-test
.PHONY: sanitize sanitize-changed tsan fuzz sim mutants bench faults chaos soak upgrade-test demo clean

##@ Get started
help:  ## list the targets
	@sed -nE 's/^##@ (.*)/\n\1/p; s/^([a-z0-9-]+):[^#]*## /  \1\t/p' $(MAKEFILE_LIST) | expand -t 20 | tail -n +2

version:  ## print the version
	@echo $(VERSION)

# What a preset's build directory takes its name from: build/release, build/asan, ...
define build_preset
	@mkdir -p build
	@cmake --preset $(1) >build/$(1).configure.log 2>&1 || { cat build/$(1).configure.log; exit 1; }
	@cmake --build --preset $(1) -j $(JOBS) $(if $(2),--target $(2))
endef

build: build-deps  ## release binaries in build/release/bin
	$(call build_preset,release)

demo: build-deps  ## a cluster on this machine and a first session (CHECK=1: compare and stop; DEMO_GROUPS=3: two spare groups)
ifeq ($(PGO),1)
	@$(MAKE) --no-print-directory pgo
else
	$(call build_preset,release,demo_binaries)
endif
	@$(SHIPPED)/bin/kdbctl demo --dir $(DEMO_DIR) --port $(DEMO_PORT) --groups $(DEMO_GROUPS) \
	  --script cmd/kdbctl/demo.transcript $(if $(CHECK),--check)

.PHONY: docs
docs: build/docs/venv/installed build/docs/npm/installed  ## the manual as a site, by MkDocs from PyPI: build/docs/site/index.html
	@PYTHONDONTWRITEBYTECODE=1 build/docs/venv/bin/mkdocs build

build/docs/venv/installed: scripts/docs/docs_requirements.txt
	@if [ "$${DEPS:-}" != skip ] && ! python3 -c 'import ensurepip' 2>/dev/null; then scripts/deps/deps.sh <(echo python3-venv); fi
	@python3 -m venv --clear $(@D)
	@$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile --no-deps --only-binary=:all: --requirement $<
	@touch $@

build/docs/npm/installed: scripts/docs/docs_scripts.txt
	@if [ "$${DEPS:-}" != skip ] && ! command -v npm >/dev/null; then scripts/deps/deps.sh <(echo npm); fi
	@npm install --prefix $(@D) --no-save --ignore-scripts --no-audit --no-fund --loglevel=error $$(grep -v '^#' $<)
	@touch $@

clean:  ## remove build output
	rm -rf build

##@ Install dependencies
build-deps:  ## install the missing Debian packages that the build and the demo need (root or sudo; DEPS=skip: don't)
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh scripts/packages.txt; fi

deps: build-deps  ## also those of tests, lint and benchmarks; servers among them are left disabled
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh scripts/{test,full_test,dev}_packages.txt; fi

quick-test-deps: build-deps
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh scripts/test_packages.txt; fi
	@if [ "$${DEPS:-}" != skip ] && [[ $$(redis-server --version) != *v=7.0.* ]]; then \
	  scripts/deps/conda_tool.sh build/tools/redis-7.0 redis-server=7.0 || [ $$? -eq 77 ]; fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/redis-7.4 redis-server=7.4 || [ $$? -eq 77 ]; fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/redis-8.8 redis-server=8.8 || [ $$? -eq 77 ]; fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/valkey-9.1 valkey-server=9.1 || [ $$? -eq 77 ]; fi

core-test-deps: quick-test-deps
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh scripts/full_test_packages.txt; fi

s3-test-deps: quick-test-deps
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh <(printf '%s\n' curl openssl); fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/seaweedfs seaweedfs=4.18 || [ $$? -eq 77 ]; fi

client-test-deps: core-test-deps s3-test-deps
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh scripts/client_packages.txt; fi

test-deps: deps client-test-deps  ## everything: also pip, npm, Maven, Sidekiq, PHP, and with micromamba newer Redis, Valkey and SeaweedFS

# The first prerequisite of each target with process tests, so that it refuses at once.
.PHONY: test-limits
test-limits:
	@$(LIMITS)

# Runs the tests that the options of ctest select, and then says why any were skipped.
define run_tests
	@$(CTEST) --test-dir build/release -j $(TEST_JOBS) $(1) && status=0 || status=$$?; \
	  scripts/checks/skipped.py build/release/Testing/Temporary/LastTest.log; exit $$status
endef

##@ Test
test: test-limits quick-test-deps  ## the quick suite: unit tests, a sample of the simulation, and a process test for each main promise
	$(call build_preset,release,quick_programs)
	$(call run_tests,-L 'unit|quick')

test-full: test-limits core-test-deps build  ## also the whole simulation, chaos, and all process tests that need only Python, Go and Redis
	$(call run_tests,-LE clients)

QUARTER ?= $(shell echo $$((0x$$(git rev-parse HEAD | cut -c 1) % 4 + 1)))
EVERY_FOURTH = $(QUARTER),,4
test-quarter: test-limits core-test-deps build  ## a quarter of the tests that only test-full has; the commit chooses it, or QUARTER=1 to 4
	@echo "to run these tests again: make test-quarter QUARTER=$(QUARTER)"
	$(call run_tests,-LE 'unit|quick|clients' -I $(EVERY_FOURTH))

test-clients: test-limits client-test-deps  ## client libraries and frameworks in Python, Go, Java, Node, PHP and Ruby, and backups to S3 and Azurite
	$(call build_preset,release,binaries store_test)
	$(call run_tests,-L clients)

test-all: test-limits client-test-deps build  ## test-full and test-clients
	$(call run_tests)

.PHONY: unit
unit: build-deps  ## the unit tests alone; PKG=proxy: one package's, compiled so that the next edit takes seconds
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh <(echo redis-server); fi
	@scripts/checks/unit.sh $(JOBS) "$(PKG)"

##@ Package and release
# With PGO=1, the package, the archive, the image, the demo and the benchmark get the programs of `make pgo`.
SHIPPED = build/$(if $(filter 1,$(PGO)),pgo,release)
.PHONY: pgo shipped-programs
pgo: build-deps  ## faster programs in build/pgo/bin, optimized by a training run (x86-64); PGO=1 gives them to package, archive, image, release and bench
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh <(printf '%s\n' libclang-rt-dev lld llvm); fi
	@scripts/release/pgo.sh $(JOBS)

ifeq ($(PGO),1)
# The image's own make would start a second training.
.NOTPARALLEL:
shipped-programs: pgo
else
shipped-programs: build-deps
	$(call build_preset,release,binaries)
endif

package: shipped-programs  ## a Debian package of the programs, with systemd units: build/release/eraftkdb_*.deb
	@rm -f $(SHIPPED)/eraftkdb_*.deb
	@cd $(SHIPPED) && cpack -G DEB >package.log 2>&1 || { cat package.log; exit 1; }
	@ls $(SHIPPED)/eraftkdb_*.deb

package-test: deps package  ## install it in a clean Debian and run a cluster from it (root; else skipped, with the reason)
	@cmake/packaging/package_test.sh $(SHIPPED)/eraftkdb_*.deb || [ $$? -eq 77 ]

ARCHIVE = $(SHIPPED)/eraftkdb_$(VERSION)_linux_$$(dpkg --print-architecture).tar.gz
archive: shipped-programs  ## the programs with their libraries, for any Linux and without root: build/release/eraftkdb_*.tar.gz
	@scripts/release/archive.sh $(SHIPPED)/bin $(ARCHIVE)
	@ls $(ARCHIVE)

archive-test: archive  ## unpack it and run a standalone from it
	@scripts/release/archive_test.sh $(ARCHIVE)

image:  ## a container image of all programs, eraftkdb/eraftkdb:VERSION; IMAGE_TARGET=minimal: no shell; BASE=IMAGE (debian:bookworm-slim)
	@MAKE='$(MAKE)' scripts/release/image.sh $(IMAGE)

image-programs: shipped-programs
	@cmake --build $(SHIPPED) -j $(JOBS) --target kdb-operator
	@rm -rf build/image/bin
	@install -D --strip -t build/image/bin $(SHIPPED)/bin/{kdb-kv,kdb-meta,kdb-proxy,kdb-operator,kdbctl,kdb-backup}

image-test: image  ## run it as a standalone: a session, a kill, another host name and user, health
	@scripts/release/image_test.sh $(IMAGE)

release: export PATH := $(PATH):$(CURDIR)/build/tools
release: package archive image  ## all files of a release in build/dist (needs Docker and helm); IMAGE=NAME:VERSION: the image that they name
	@scripts/release/release.sh $(SHIPPED) $(VERSION) $(IMAGE) build/dist

##@ Kubernetes
kind-up:  ## Kubernetes in Docker, by kind: 4 nodes that have the image; KIND_IMAGE=IMAGE of the nodes (kind's own)
	@scripts/checks/kind.sh up $(IMAGE)

.PHONY: e2e
e2e:  ## cases on the Kubernetes cluster of make kind-up: build/e2e/report.md; CASE="install leader": these only
	@cd e2e/kube && KDB_KIND_CLUSTER=$${KIND_CLUSTER:-eraftkdb} CASE="$(CASE)" CGO_ENABLED=0 \
	  go test -mod=readonly -count=1 -timeout 0 -v -run '^TestCases$$' .

kind-down:  ## delete that cluster
	@scripts/checks/kind.sh down

kube-tools:  ## kind, kubectl and helm in build/tools, if you do not have them (needs Go 1.24); TOOLS=helm4: Helm 4 (Go 1.26)
	@scripts/deps/kube_tools.sh build/tools $(TOOLS)
	@echo 'export PATH=$(CURDIR)/build/tools:$$PATH'

manifests:  ## after a change of the version, manifests/crd or the operator's chart: update the charts and manifests
	@scripts/release/manifests.py

##@ Check a change
lint: deps  ## clang-format, clang-tidy, shellcheck, pyflakes, layering, the floor; SINCE=REVISION: a fast form, of what changed after it
	$(call build_preset,lint,generated tidy_scope)
	@SINCE=$(SINCE) scripts/checks/lint.sh build/lint $(JOBS)

# Clang 14's sanitizers crash at start if vm.mmap_rnd_bits is 32, as on Ubuntu 24.04. A container may forbid setarch.
NO_ASLR = $(shell setarch -R true 2>/dev/null && echo setarch -R)
# The defaults, 256 MiB of freed memory and 30 frames for each allocation, make the simulation take 50 % longer.
sanitize sanitize-changed: export ASAN_OPTIONS ?= quarantine_size_mb=32:malloc_context_size=6
LSAN := print_suppressions=0 suppressions=$(CURDIR)/cmake/lsan.supp
sanitize: test-limits test-deps  ## all tests under ASan and UBSan; QUARTER=1 to 4: a quarter of them
	$(call build_preset,asan)
	@LSAN_OPTIONS='$(LSAN)' $(NO_ASLR) $(CTEST) --test-dir build/asan -j $(JOBS) $(if $(filter file,$(origin QUARTER)),,-I $(EVERY_FOURTH))

# There TSan ignores what libraries do that are not instrumented, else it reports what gRPC and RocksDB do among
# themselves. It then misses what the standard library's compiled part does with our strings: all other tests run without.
LIBRARY_TESTS := ^(ctl|member|meta|operator_tasks|proxy|rocks|rpc|server|testing_rocks)\.
tsan: test-limits deps quick-test-deps  ## unit and simulation tests, and the process tests of blocking, limits and order, under TSan
	$(call build_preset,tsan)
	@$(NO_ASLR) $(CTEST) --test-dir build/tsan -j $(JOBS) -L 'unit|sim' -E '$(LIBRARY_TESTS)'
	@TSAN_OPTIONS='ignore_noninstrumented_modules=1 suppressions=$(CURDIR)/cmake/tsan.supp' \
	  $(NO_ASLR) $(CTEST) --test-dir build/tsan -j $(JOBS) -R '$(LIBRARY_TESTS)|^process\.(blocking|limits|order)$$'

sanitize-changed: deps quick-test-deps  ## unit tests of the packages that changed after SINCE (HEAD), under ASan, UBSan and TSan; limits: SANITIZE_PACKAGES, SANITIZE_SECONDS
	@$(NO_ASLR) scripts/checks/sanitize_changed.py $(or $(SINCE),HEAD) -j $(JOBS) --packages $(SANITIZE_PACKAGES) --seconds $(SANITIZE_SECONDS) \
	  --lsan-options '$(LSAN)' --library-tests '$(LIBRARY_TESTS)' $(SANITIZE)

.PHONY: fuzzers
fuzzers: deps
	$(call build_preset,fuzz)

fuzz: fuzzers  ## every fuzz target for FUZZ_SECONDS (60) seconds each; KEEP=1 keeps what covers more for all later runs
	@KEEP=$(KEEP) $(NO_ASLR) scripts/checks/fuzz.sh build/fuzz $(FUZZ_SECONDS) $(JOBS) pkg/testing/fuzz/corpus

##@ Long runs
SIM := build/release/bin/kdb-sim run --known pkg/testing/sim/seeds.txt --keep --failures build/sim-failures.txt $(if $(FIRST),--first $(FIRST))
SIM_CLOCKS := clocks-return=1 clock-case=none faults=clock,transfer,kill time=16s moves=1 shards=3 bank=1 flushes=0 quiet=0 upgrades=0 queues=0
sim: build-deps  ## SEEDS (2000) fresh seeds of the simulation after all that ever failed, then 50 on RocksDB, 200 with a rescue, 200 with a lasting fault, 100 with backups, 50 with clocks that jump and return, and SEEDS of the operator; FIRST=n repeats a run
	$(call build_preset,release,kdb-sim operator_simulation_test)
	@failed=; \
	for part in '$(SEEDS)' '50 engine=rocks' '200 rescue=1' '200 gray=1' '100 backups=1 clock-case=none' '50 $(SIM_CLOCKS)'; do \
	  $(SIM) --seeds $$part || failed="$$failed [--seeds $$part]"; done; \
	(cd operator/simulation && KDB_FIRST_SEED=$(or $(FIRST),$$(date +%s)) KDB_SEEDS=$(SEEDS) \
	  ../../build/release/operator/simulation/operator_simulation_test --gtest_filter='*SeedsPass') || failed="$$failed [operator]"; \
	if [ -n "$$failed" ]; then echo "failed:$$failed"; exit 1; fi

mutants: build-deps  ## known bugs, one at a time: the simulation must find each; build/mutants/report.md
	$(call build_preset,mutants)
	@build/mutants/bin/kdb-mutants --report build/mutants/report.md

bench: deps  ## beside Redis, etcd and Kvrocks: a table, build/bench/summary.{md,json}; BENCH="--quick --check --baseline OLD_BUILD"
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/deps.sh <(printf '%s\n' npm python3-pip ruby-sidekiq); fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/redis-7.4 redis-server=7.4 || [ $$? -eq 77 ]; fi
	@if [ "$${DEPS:-}" != skip ]; then scripts/deps/conda_tool.sh build/tools/kvrocks kvrocks=2.14.0 || echo "Kvrocks could not be installed" >&2; fi
ifeq ($(PGO),1)
	@$(MAKE) --no-print-directory pgo
	@cmake --build $(SHIPPED) -j $(JOBS) --target bench_clients kdb-sim
else
	$(call build_preset,release,binaries bench_clients kdb-sim)
endif
	@python3 -B -m e2e.bench.bench --build $(SHIPPED) --dir build/bench $(BENCH)

faults: test-limits deps s3-test-deps build  ## the full fault run on real processes (ROUNDS=100)
	@$(LIMITS) e2e/faults/run build/release $${ROUNDS:-100}

chaos: deps build  ## MINUTES (3) of faults of every kind under load, judged by Porcupine: build/chaos/report.{md,json}; SEED=n
	@cd e2e/chaos && CGO_ENABLED=0 go build -mod=readonly -o $(CURDIR)/build/kdb-chaos .
	@build/kdb-chaos run --build build/release --dir build/chaos --judge --minutes $(MINUTES) $(if $(SEED),--seed $(SEED)) \
	  $(if $(GRAY_EVERY),--gray-every $(GRAY_EVERY))

soak: build-deps  ## 30 minutes that age a cluster; costs must stay flat: build/soak.svg; SOAK="--cycles 20"
	$(call build_preset,release,binaries)
	@python3 -B -m e2e.soak.soak --build build/release $(SOAK)

upgrade-test:  ## a rolling upgrade under load from the programs in OLD=dir to NEW=dir (build/release/bin): build/upgrade/report.md
	@test -n "$(OLD)" || { echo "OLD must name the directory with the previous release's programs: make previous-release builds them" >&2; exit 2; }
	@$(MAKE) --no-print-directory $(if $(NEW),build-deps,deps build)
	$(call build_preset,release,kdb-draw)
	@cd e2e/chaos && CGO_ENABLED=0 go build -mod=readonly -o $(CURDIR)/build/kdb-chaos .
	@build/kdb-chaos run --dir build/upgrade --upgrade-from "$(OLD)" $(if $(NEW),--binaries "$(NEW)") $(if $(SEED),--seed $(SEED))

# The commit of the release that an upgrade can go back to: 0.10.0.
PREVIOUS_COMMIT := 0d8d1067
PREVIOUS := build/previous/$(PREVIOUS_COMMIT)
.PHONY: previous-release downgrade-test
previous-release: build-deps  ## the programs of the previous release, built once from its commit: build/previous/COMMIT/bin
	@scripts/checks/previous_release.sh $(PREVIOUS_COMMIT) $(PREVIOUS) $(JOBS)
	@echo $(PREVIOUS)/bin

downgrade-test: build-deps $(if $(OLD),,previous-release)  ## upgrade from the previous release under load, roll back, upgrade again and finalize; OLD=dir has its programs
	$(call build_preset,release,binaries)
	@python3 -B -m e2e.releases.downgrade_test --build build/release --old "$(or $(OLD),$(PREVIOUS)/bin)"
