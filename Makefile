# Development tasks. `make` alone lists them, and .ci/README.md explains the groups of tests.
TARGET := $(or $(CARGO_TARGET_DIR),target)
FAST := $(CURDIR)/target/fast
WHITEWATER := cargo run --profile dist --package whitewater-cli --bin whitewater --
# Selecting fewer packages would change the features of their dependencies, and rebuild them.
CARGO_TEST := cargo test --workspace --no-fail-fast
TESTED := $(TARGET)/debug/whitewater
# Test targets with `test = false`, which Cargo builds only when they are named.
SLOW_TARGETS := campaigns misbehaving_system service simulations
# One unoptimised build with the third-party libraries serves `lint`, `api` and `test-libraries`. Sailing needs protoc.
LIBRARIES := omnipaxos openraft openraft/storage-v2 openraft-0-10 raft-consensus raft-io raft-rs raftbare raftlog $(if $(shell command -v protoc),sailing)
WITH_LIBRARIES := --profile quick --features '$(LIBRARIES) bench-turmoil paper'
ALL_LIBRARIES := $(CARGO_TEST) $(WITH_LIBRARIES) --test published --test openraft
TWO_LIBRARIES := cargo test --package whitewater-systems --no-fail-fast --profile quick --features raftbare,raft-rs
CLIPPY := cargo clippy --workspace --keep-going $(WITH_LIBRARIES) $(if $(wildcard /usr/include/raft/fixture.h),--features installed)
MADSIM := --locked --manifest-path crates/bench/madsim/Cargo.toml --target-dir $(TARGET)/madsim
# $(STEP) NAME COMMAND times a command. $(call with,TOOL,GROUP) before the command skips it if the tool is missing.
STEP := @.ci/step
with = $(if $(shell command -v $(1)),,sh -c 'echo "skipped: $(2): $(1) is not installed"' --)
# Some tests wait for a timeout, so one thread per core would leave cores idle.
export RUST_TEST_THREADS ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))

# With BRIEF set, as by `make test-ci`, each group runs only a part of its tests. $(call size,BRIEF,WHOLE) chooses.
size = $(if $(BRIEF),$(1),$(2))
# Parts of the names of the tests that take longest.
LONGEST := result_consistency::all_subcommands machine::production:: machine::detection::durability machine::detection::snapshot \
	machine::detection::incompatible store::large:: store::recorder::every_way explore::stopped_search explore::search_result \
	explore::state_space explore::estimate explore::search_with_state known_failure_limits::recorded \
	no_subcommand_crashes_on_a_system enabling_check_quorum every_habit_changes raft_rs_passes_all membership_changes_with_snapshots \
	search_finds_every_bug
SKIP_LONGEST = $(call size,$(addprefix --skip=,$(LONGEST)))

CI_TARGETS := test lint api test-slow test-generated test-mutants test-noraft test-libraries test-browser test-languages \
	test-kv-store test-machines packages
# Each of these compiles the workspace again with other settings, so they have a job of their own.
BUILD_TARGETS := test-playground test-wheel bench-instructions
.PHONY: $(CI_TARGETS) $(BUILD_TARGETS) help run doc baseline fuzz fast wheel playground test-all test-ci test-builds build-tests lint-javascript test-campaigns test-variants
.NOTPARALLEL:

# A line that starts with "##@" names a group, and "##" after a target describes it.
help:
	@awk -F ':.*## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z-]+:.*## / { printf "  make %-19s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Everyday
run: ## run every scenario
	cargo run --profile quick --package whitewater-cli --bin whitewater -- run scenarios --no-project
test: ## format, and all Rust tests but the slow ones
	@rm -rf $(TARGET)/ci
	$(STEP) format $(if $(shell cargo fmt --version 2>/dev/null),cargo fmt --all --check,echo 'skipped: rustfmt: it is not installed')
	$(STEP) build $(CARGO_TEST) --tests --no-run
	$(STEP) tests $(CARGO_TEST) --tests
	@.ci/summary
test-slow: test-campaigns ## the other Rust tests, and test-campaigns
	$(STEP) 'slow targets' $(CARGO_TEST) $(addprefix --test ,$(SLOW_TARGETS)) -- --include-ignored $(SKIP_LONGEST)
	$(STEP) 'slow tests' $(CARGO_TEST) --tests -- --ignored --skip=store::kv:: --skip=queue_under_cargo_test $(SKIP_LONGEST)
	$(STEP) 'documentation tests' $(CARGO_TEST) --doc
lint: lint-javascript ## clippy on all code, feature-gated adapters included, and shellcheck
	$(STEP) clippy $(CLIPPY) --all-targets -- -D warnings
	$(STEP) 'clippy on named targets' $(CLIPPY) $(addprefix --test ,$(SLOW_TARGETS) browser) --bench page -- -D warnings
	$(STEP) 'format of the madsim cluster' cargo fmt --manifest-path crates/bench/madsim/Cargo.toml --check
	$(STEP) 'clippy on the madsim cluster' env RUSTFLAGS='--cfg madsim' cargo clippy $(MADSIM) -- -D warnings
	$(STEP) shellcheck $(call with,shellcheck,shellcheck) shellcheck .ci/run .ci/step .ci/summary .ci/train .ci/wheel .ci/runners \
		.ci/no-default-features crates/playground/build $(addprefix crates/clients/,*/machine/test */store/test java/test go/etcd/test go/etcd/build go/hashicorp/test go/lab/test go/netrpc/test go/machine/starter/build.sh)
doc: ## build the API documentation
	RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps
baseline: ## record the measures of the node that `make test` compares with
	for system in whitewater whitewater-service; do \
		cargo run --package whitewater-cli --bin whitewater -- test --project .ci/baseline/$$system.toml -k baseline \
			--record-baseline --report-dir $(TARGET)/baseline -q || exit; \
	done
fuzz: ## five minutes of the campaigns
	$(WHITEWATER) fuzz scenarios/campaign --for 5m

##@ Builds
fast: ## a profile-guided build in target/fast/dist, as in a release
	.ci/train "$(FAST)" --profile dist
	CARGO_ENCODED_RUSTFLAGS="-Cprofile-use=$(FAST)/whitewater.profdata" cargo build --profile dist --package whitewater-cli --target-dir "$(FAST)"
wheel: ## a Python wheel with the command, the Python clients and the manual, in target/wheels
	python3 -m pip wheel --no-deps --wheel-dir $(TARGET)/wheels .
playground: ## the static site in target/playground; needs the Rust target wasm32-unknown-unknown and wasm-opt
	crates/playground/build $(TARGET)/playground

##@ CI
test-all test-variants: export VARIANT_SEEDS := $(or $(VARIANT_SEEDS),8)
test-all test-ci: export LARGE_SAMPLES := 1
test-all: $(CI_TARGETS) $(BUILD_TARGETS) ## every test; CI runs this each night
	@.ci/summary
test-ci test-builds: export BRIEF := 1
test-ci: $(CI_TARGETS) ## a part of every group of tests but those of test-builds; CI runs this on each push
	@.ci/summary
test-builds: $(BUILD_TARGETS) ## the playground, the wheel and the instruction counts; CI runs this beside test-ci
	@.ci/summary
build-tests:
	$(CARGO_TEST) --tests --no-run --quiet
lint-javascript: ## ESLint and TypeScript on the scripts of the web pages
	$(STEP) JavaScript $(call with,npm,javascript) env NODE_DISABLE_COMPILE_CACHE=1 \
		sh -c 'cd .ci/javascript && npm ci --silent && npm run --silent lint'
# Naming an example turns on the features of the tests, so that it reuses the dependencies that `lint` checked.
api: ## documentation warnings, and the crate `whitewater` without its default features
	$(STEP) documentation env RUSTDOCFLAGS='-D warnings' \
		cargo doc --workspace $(WITH_LIBRARIES) --lib --example my_store --no-deps --features 'whitewater/command whitewater-raft/serde'
	$(STEP) 'API without default features' .ci/no-default-features $(TARGET)/no-default-features
# The zoo finds most bugs with the first seed, so a second thread would run seeds in vain.
test-campaigns: build-tests ## every planted bug, and many seeds of every scenario
	$(STEP) zoo $(TESTED) zoo --campaigns 1 --first-only --no-shrink --stories 3 -j 1
	$(STEP) scenarios $(TESTED) fuzz scenarios --seeds $(call size,60,200) --report-dir $(TARGET)/ci/reports
	$(STEP) 'service API' $(TESTED) test --system whitewater-service --budget 10_000_000 --report-dir $(TARGET)/ci/reports
test-variants: ## correct variants of Raft on more seeds; VARIANT_SEEDS sets how many
	$(STEP) variants $(CARGO_TEST) --test simulations correct_variants
test-generated: ## many generated scenarios; FIRST_SCENARIO selects other ones
	$(STEP) 'agreement of the commands' env SCENARIOS=$(call size,60,1000) $(CARGO_TEST) --test command agreement:: -- --nocapture --include-ignored
	$(STEP) 'generated scenarios' env SCENARIOS=$(call size,2000,50000) $(CARGO_TEST) --test generated -- --nocapture
	$(STEP) 'combined variants' env SCENARIOS=$(call size,1000,20000) $(CARGO_TEST) --test simulations combined_variants
	$(STEP) 'random timing' env SCENARIOS=$(call size,600,1500) $(CARGO_TEST) --test simulations variants::timing
test-mutants: build-tests ## a sample of the C example's mutants; each must fail, get a note, or be listed as correct
	$(STEP) mutants $(call with,python3,mutants) python3 crates/bench/benches/mutants $(TESTED) --sample $(call size,20,4)
test-noraft: build-tests ## every scenario on another Raft
	$(STEP) 'scenarios on noraft' $(TESTED) fuzz scenarios --seeds $(call size,10,50) --system noraft --report-dir $(TARGET)/ci/reports
test-libraries: ## the adapters for other Rust libraries, and what was found in them
	$(STEP) 'protoc for sailing' $(call with,protoc,sailing) true
	$(STEP) libraries $(call size,$(TWO_LIBRARIES),$(ALL_LIBRARIES)) --test raftbare --test raft_rs -- $(SKIP_LONGEST)
test-browser: ## the web pages in Chromium
	$(STEP) browser $(call with,chromedriver,browser) $(CARGO_TEST) --test browser -- --test-threads 1
test-playground: ## build the playground, and use it in Chromium
ifeq ($(wildcard $(shell rustc --print target-libdir --target wasm32-unknown-unknown)),)
	$(STEP) playground echo 'skipped: playground: the Rust target wasm32-unknown-unknown is not installed'
else
	$(STEP) 'build of the playground' $(MAKE) --no-print-directory playground
	$(STEP) playground $(call with,chromedriver,playground) $(CARGO_TEST) --test browser -- --test-threads 1 --ignored playground
endif
test-languages: build-tests ## the clients for other languages, and the Raft libraries written in them
	$(STEP) languages crates/clients/test $(abspath $(TESTED))
	$(STEP) canonical/raft crates/canonical/test
# redb allocates megabytes for each crash state, and glibc would return them to the kernel each time.
test-kv-store: ## the kv example's storage under crashes; STORE_PROFILE=ci tries far more
	$(STEP) 'storage of the kv example' env MALLOC_TOP_PAD_=67108864 $(CARGO_TEST) --test command -- --ignored store::kv::
test-machines: build-tests ## a campaign on Slurm, and the example for Kubernetes
	$(STEP) 'Slurm and Kubernetes' .ci/machines $(TESTED)
packages: ## the command and a new crate as users get them: from the packages and from a Git repository
	$(STEP) packages .ci/packages
# The wheel's compiler flags would discard the other builds, so it has a folder of its own. Its runs are short.
test-wheel: export CARGO_PROFILE_QUICK_DEBUG_ASSERTIONS := false
test-wheel: ## an unoptimised wheel: without Rust, and under pytest, go test and cargo test
	@rm -rf $(TARGET)/wheel-test/*.whl
	$(STEP) 'build of the wheel' $(call with,python3,wheel) env CARGO_TARGET_DIR='$(abspath $(TARGET))/wheel-test' \
		MATURIN_PEP517_ARGS='--profile quick' python3 -m pip wheel --quiet --no-deps --wheel-dir $(TARGET)/wheel-test .
	$(STEP) wheel $(call with,python3,wheel) .ci/wheel $(TARGET)/wheel-test/*.whl
	$(call size,,$(STEP) 'test runners' $(call with,python3,wheel) .ci/runners $(TARGET)/wheel-test/*.whl)
bench-instructions: ## instructions per event, against the committed baselines; needs valgrind
	$(STEP) instructions $(call with,valgrind,instructions) cargo bench --package whitewater-bench --bench instructions

include crates/bench/reports.mk
