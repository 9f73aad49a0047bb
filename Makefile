# Development tasks. `make` alone lists them.
WHITEWATER := cargo run --profile dist --package whitewater-cli --bin whitewater --
TARGET := $(or $(CARGO_TARGET_DIR),target)
# The command that `cargo test` builds. Every step selects the same packages, so that nothing is built twice.
TESTED := $(TARGET)/debug/whitewater
# For steps that may still run when `packages` replaces the command with an unoptimised one.
TESTED_COPY := $(TARGET)/ci/whitewater
TEST_BUILD := env CARGO_INCREMENTAL=$(or $(CARGO_INCREMENTAL),0) RUSTC_WORKSPACE_WRAPPER='$(CURDIR)/.ci/rustc-tests'
CARGO_TEST := $(TEST_BUILD) cargo test --workspace --exclude api-check
# Parts of test names. `test` skips the tests that match, and `test-slow` runs exactly those.
SLOW_TESTS := campaigns:: detection:: explore:: explore_cross_check:: explore_soundness:: memory:: recorder:: shrink:: \
	correct_variants why:: no_subcommand_crashes panic_in_any_system_callback
# Some tests wait for a timeout, so one thread per core would leave cores idle.
export RUST_TEST_THREADS ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))
STEP := @.ci/step
# $(call with,TOOL,GROUP) goes before a command, and reports the group as skipped if the tool is missing.
with = $(if $(shell command -v $(1)),,sh -c 'echo "skipped: $(2): $(1) is not installed"' --)
# Raft libraries of other projects. The build of sailing needs protoc.
LIBRARIES := --features 'omnipaxos openraft openraft/storage-v2 raft-consensus raft-io raft-rs raftbare raftlog $(if $(shell command -v protoc),sailing)'
# Lint, documentation and the tests of the libraries select the same features, and so share build scripts and macros.
FEATURES := $(LIBRARIES) --features bench-turmoil,paper
# The documentation needs the metadata of every crate, and takes it from the run of clippy.
WITH_CLIPPY := env RUSTC_WORKSPACE_WRAPPER='$(CURDIR)/.ci/clippy'
INSTRUCTIONS := cargo bench --package whitewater-bench --bench instructions --features whitewater-systems/_inline-runners
FIGURE_8 := scenarios/paper/figure-8.json --bug commits-older-term
MORE_VARIANT_SEEDS := $(or $(VARIANT_SEEDS),8)
FAST := $(CURDIR)/target/fast

.NOTPARALLEL:
.PHONY: help run test test-slow test-all build-tests build-instructions test-slow-rust test-campaigns test-variants test-noraft test-libraries test-browser test-languages
.PHONY: wheel playground test-playground lint-javascript test-kv-store test-machines packages api lint doc fuzz fast zoo paper samples bench bench-commands bench-machines bench-stores bench-service bench-file-systems bench-instructions
# A line that starts with "##@" names a group, and "##" after a target describes it.
help:
	@awk -F ':.*## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z-]+:.*## / { printf "  make %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Everyday
run: ## run every scenario
	cargo run --profile quick --package whitewater-cli --bin whitewater -- run scenarios --no-project
test: ## format, and all Rust tests but the slow ones; needs only Rust
	@rm -rf $(TARGET)/ci
	$(STEP) format cargo fmt --all --check
	$(STEP) build $(CARGO_TEST) --tests --no-run
	$(STEP) tests $(CARGO_TEST) --tests --no-fail-fast -- $(addprefix --skip=,$(SLOW_TESTS))
	@.ci/summary
test-slow: build-tests ## the other Rust tests, many seeds of every scenario, and every planted bug; needs only Rust
	@.ci/beside test-campaigns $(MAKE) --no-print-directory test-slow-rust
build-tests:
	$(STEP) 'build of the examples' $(CARGO_TEST) --no-run
test-slow-rust:
	$(STEP) 'slow tests' $(CARGO_TEST) --tests --no-fail-fast -- $(SLOW_TESTS)
	$(STEP) 'documentation tests' $(CARGO_TEST) --doc
# The zoo finds most bugs with the first seed, so a second thread would run seeds in vain.
test-campaigns:
	@mkdir -p $(TARGET)/ci && cp $(TESTED) $(TESTED_COPY)
	$(STEP) zoo $(TESTED_COPY) zoo --campaigns 1 --first-only --no-shrink --stories 3 -j 1
	$(STEP) scenarios $(TESTED_COPY) fuzz scenarios --seeds 200 --report-dir $(TARGET)/ci/reports
	$(STEP) 'service API' $(TESTED_COPY) test --system whitewater-service --budget 10_000_000 --report-dir $(TARGET)/ci/reports
lint: lint-javascript ## clippy on all code, feature-gated adapters included, and shellcheck
	$(STEP) clippy $(WITH_CLIPPY) cargo check --workspace $(FEATURES) --keep-going --all-targets --test browser --bench page \
		$(if $(wildcard /usr/include/raft/fixture.h),--features installed)
	$(STEP) shellcheck $(call with,shellcheck,shellcheck) shellcheck .ci/beside .ci/clippy .ci/run .ci/rustc-quick .ci/rustc-tests .ci/step .ci/summary .ci/wheel .ci/api/rustdoc-json \
		crates/playground/build crates/clients/go/machine/test crates/clients/go/machine/starter/build.sh crates/clients/python/machine/test \
		crates/clients/go/store/test crates/clients/python/store/test crates/clients/java/test crates/clients/go/lab/test
doc: ## build the API documentation
	RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps
fuzz: ## five minutes of the campaigns
	$(WHITEWATER) fuzz scenarios/campaign --for 5m
fast: ## a profile-guided build in target/fast/dist, about an eighth faster
	rustup component add llvm-tools
	CARGO_ENCODED_RUSTFLAGS="-Cprofile-generate=$(FAST)" cargo build --profile dist --package whitewater-cli --target-dir "$(FAST)"
	LLVM_PROFILE_FILE="$(FAST)/seen.profraw" "$(FAST)/dist/whitewater" fuzz scenarios/campaign --seeds 100 --report-dir "$(FAST)"
	"$$(rustc --print target-libdir)/../bin/llvm-profdata" merge "$(FAST)/seen.profraw" -o "$(FAST)/seen.profdata"
	CARGO_ENCODED_RUSTFLAGS="-Cprofile-use=$(FAST)/seen.profdata" cargo build --profile dist --package whitewater-cli --target-dir "$(FAST)"
wheel: ## a Python wheel with the command and the Python clients, in target/wheels
	python3 -m pip wheel --no-deps --wheel-dir $(TARGET)/wheels .
playground: ## the static site in target/playground; needs the Rust target wasm32-unknown-unknown
	crates/playground/build $(TARGET)/playground

##@ CI
# Among the targets that fill idle time, those that use every core come last. `packages` has to follow the other users of
# the tested command. With VARIANT_SEEDS, the slow tests include `test-variants`.
test-all: test build-tests ## everything that CI runs
	@.ci/beside 'test-campaigns bench-instructions lint api test-libraries' $(MAKE) VARIANT_SEEDS=$(MORE_VARIANT_SEEDS) \
		test-slow-rust test-noraft test-browser test-playground test-languages test-kv-store test-machines packages
	@.ci/summary
lint-javascript: ## ESLint and TypeScript on the scripts of the web pages
	$(STEP) JavaScript $(call with,npm,javascript) sh -c 'cd .ci/javascript && npm ci --silent && npm run --silent lint'
# Naming an example turns on the features of the tests, so that it reuses the crates that `lint` checked.
api: ## documentation warnings, and the public API against each released one; API='--write COMMIT' records a release
	$(STEP) documentation $(WITH_CLIPPY) RUSTDOC='$(CURDIR)/.ci/api/rustdoc-json' RUSTDOCFLAGS='-D warnings' \
		cargo doc --workspace $(FEATURES) --lib --example my_store --no-deps --features 'whitewater/command whitewater-raft/serde'
	$(STEP) 'tests of the API check' cargo test --profile quick --package api-check
	$(STEP) API $(call with,protoc,api) cargo run --profile quick --package api-check -- $(API) .ci/api/released $(TARGET)/doc
test-variants: ## correct variants of Raft on more seeds; VARIANT_SEEDS sets how many
	$(STEP) variants env VARIANT_SEEDS=$(MORE_VARIANT_SEEDS) $(CARGO_TEST) --test simulations correct_variants
test-noraft: ## every scenario on another Raft
	$(CARGO_TEST) --no-run --quiet
	$(STEP) 'scenarios on noraft' $(TESTED) fuzz scenarios --seeds 50 --system noraft --report-dir $(TARGET)/ci/reports
# The first build optimises the simulator, in which these tests spend much of their time.
test-libraries: ## the adapters for other Rust libraries, and what was found in them
	$(STEP) 'protoc for sailing' $(call with,protoc,sailing) true
	$(CARGO_TEST) --no-run --quiet --test allocations
	$(STEP) libraries env RUSTC_WRAPPER='$(CURDIR)/.ci/rustc-quick' $(CARGO_TEST) $(FEATURES) \
		--test raftbare --test raft_rs --test published --test openraft
test-browser: ## the web pages in Chromium
	$(STEP) browser $(call with,chromedriver,browser) $(CARGO_TEST) --test browser -- --test-threads 1
test-playground: ## build the playground, and use it in Chromium
ifeq ($(wildcard $(shell $(if $(WASM_TOOLCHAIN),$(WASM_TOOLCHAIN)/)rustc --print target-libdir --target wasm32-unknown-unknown)),)
	$(STEP) playground echo 'skipped: playground: the Rust target wasm32-unknown-unknown is not installed'
else
	$(STEP) 'build of the playground' $(MAKE) --no-print-directory playground
	$(STEP) playground $(call with,chromedriver,playground) $(CARGO_TEST) --test browser -- --test-threads 1 --ignored playground
endif
test-languages: ## the clients for other languages, and the Raft libraries written in them
	$(STEP) languages $(TEST_BUILD) crates/clients/test $(abspath $(TESTED))
	$(STEP) canonical/raft $(TEST_BUILD) crates/canonical/test
# redb allocates megabytes for each crash state, and glibc would return them to the kernel each time.
test-kv-store: ## the kv example's storage under crashes; STORE_PROFILE=ci tries far more
	$(STEP) 'storage of the kv example' env MALLOC_TOP_PAD_=67108864 $(CARGO_TEST) --test command -- --ignored store::kv::
test-machines: ## a campaign on Slurm, and the example for Kubernetes
	$(STEP) 'Slurm and Kubernetes' .ci/machines $(TESTED)
packages: ## the command and a new crate as users get them: from the packages, the wheel and a Git repository
	$(STEP) packages .ci/packages
bench-instructions: ## instructions per event, against the committed baselines; needs valgrind
	$(STEP) instructions $(call with,valgrind,instructions) $(INSTRUCTIONS)
build-instructions:
	$(INSTRUCTIONS) --no-run

##@ Reports
zoo: ## detect and shrink every planted bug, and write the report
	$(WHITEWATER) zoo --report-dir reports
samples: ## the pages and exports that the README shows
	-$(WHITEWATER) fuzz scenarios/campaign/default.json --seeds 30 --bug commits-older-term -q
	$(WHITEWATER) report reports -o reports/samples/campaign.html
	$(WHITEWATER) report $(FIGURE_8) -o reports/samples/figure-8.html
	$(WHITEWATER) export chrome-trace $(FIGURE_8) -o reports/samples/figure-8.trace.json
	$(WHITEWATER) export ndjson $(FIGURE_8) -o reports/samples/figure-8.ndjson
	$(WHITEWATER) export svg $(FIGURE_8) -o reports/samples/figure-8.svg
	$(WHITEWATER) export mermaid $(FIGURE_8) -o reports/samples/figure-8.mermaid
paper: ## reproduce figure 16 of the Raft paper, and write the report
	cargo run --profile dist --package whitewater-bench --features paper --example paper
bench: ## measure speed, time per bug and scaling, and write the report
	cargo build --profile dist --package whitewater-cli
	cargo bench --package whitewater-bench --features raft-rs,bench-turmoil --bench speed -- --report-dir $(CURDIR)/reports \
		--command $(abspath $(TARGET))/dist/whitewater "$$(date +%F)" "$$(rustc --version)" "$$(nproc) x $$(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -1)"
bench-commands: ## measure shrinking and external programs, and write the report; needs Python, Go and cc
	cargo build --profile dist --package whitewater-cli
	python3 crates/bench/benches/commands.py $(TARGET)/dist/whitewater --report reports/shrinking.md
bench-machines: ## measure the speed of state machine tests, and write the report; needs Python and Go 1.21 or later
	cargo build --profile dist --package whitewater-cli
	python3 crates/bench/benches/machines.py $(TARGET)/dist/whitewater >reports/state-machines.md
bench-stores: ## measure log store tests on the example's log, and write the report
	cargo build --profile dist --package whitewater-cli --package whitewater-store --bin whitewater --example wal
	python3 crates/bench/benches/stores.py $(TARGET)/dist/whitewater $(TARGET)/dist/examples/wal >reports/log-stores.md
bench-service: ## measure the kv example with 500 MB of state, and write the report; needs Linux and 6 GB of disk
	cargo build --profile dist --package whitewater-raft --features serde --example kv
	python3 crates/bench/benches/service.py $(TARGET)/dist/examples/kv >reports/service.md
bench-file-systems: ## see what ext4 and XFS leave after a power failure, and write the report; needs root
	python3 crates/bench/benches/file_systems.py >reports/file-systems.md
