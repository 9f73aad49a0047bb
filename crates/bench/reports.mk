# The targets that write the files in reports/. The Makefile includes this file, so paths start at the repository's root.
FIGURE_8 := scenarios/paper/figure-8.json --bug commits-older-term
PROCESSORS := $$(nproc) x $$(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -1)

.PHONY: zoo mutants released-bugs reach samples availability paper bench bench-features bench-baseline bench-grid bench-commands bench-machines bench-stores bench-service bench-capacity bench-deployments bench-file-systems

##@ Reports
zoo: ## detect and shrink every planted bug, and write the report
	$(WHITEWATER) zoo --report-dir reports
mutants: ## test mechanical mutants of the C example and of etcd's raft, and write the reports; needs Python, cc and Go
	cargo build --release --package whitewater-cli
	python3 crates/bench/benches/mutants $(TARGET)/release/whitewater --report reports/mutants.md
	python3 crates/bench/benches/etcd_mutants $(TARGET)/release/whitewater --report reports/etcd-mutants.md
released-bugs: ## test earlier releases of other libraries, and write the report; needs Python, Go and three CPU hours
	cargo build --release --package whitewater-cli
	python3 crates/bench/benches/released_bugs $(TARGET)/release/whitewater $(TARGET)/released-bugs --report reports/released-bugs.md
reach: ## measure how much of each library its adapter drives, and write the report; REACH=etcd selects one; needs Python, Go, llvm-tools and a CPU hour
	cargo build --release --package whitewater-cli
	python3 crates/bench/benches/reach $(TARGET)/release/whitewater $(REACH) --report reports/reach.md
samples: ## the sample pages and exports
	-$(WHITEWATER) fuzz scenarios/campaign/default.json --seeds 30 --bug commits-older-term -q
	$(WHITEWATER) report reports -o reports/samples/campaign.html
	$(WHITEWATER) report $(FIGURE_8) -o reports/samples/figure-8.html
	$(WHITEWATER) export chrome-trace $(FIGURE_8) -o reports/samples/figure-8.trace.json
	$(WHITEWATER) export ndjson $(FIGURE_8) -o reports/samples/figure-8.ndjson
	$(WHITEWATER) export svg $(FIGURE_8) -o reports/samples/figure-8.svg
	$(WHITEWATER) export mermaid $(FIGURE_8) -o reports/samples/figure-8.mermaid
availability: ## compare PreVote and CheckQuorum under one-way partitions, and rewrite the report's table
	$(WHITEWATER) run scenarios/measure/one-way-availability.json --vary pre_vote=false,true --vary check_quorum=false,true \
		--seeds 1000 --format markdown -o $(TARGET)/availability.md
	sed '/^### /,$$d' reports/availability.md | cat - $(TARGET)/availability.md >$(TARGET)/availability-report.md
	mv $(TARGET)/availability-report.md reports/availability.md
paper: ## reproduce figure 16 of the Raft paper, and write the report
	cargo run --profile dist --package whitewater-bench --features paper --example paper
bench: ## measure speed, time per bug and scaling, and write the report
	cargo build --profile dist --package whitewater-cli
	RUSTFLAGS='--cfg madsim' cargo build --release $(MADSIM)
	cargo bench --package whitewater-bench --features raft-rs,bench-turmoil --bench speed -- --report-dir $(CURDIR)/reports \
		--madsim $(abspath $(TARGET))/madsim/release/madsim-cluster \
		--command $(abspath $(TARGET))/dist/whitewater "$$(date +%F)" "$$(rustc --version)" "$(PROCESSORS)"
	$(MAKE) bench-features
bench-features: ## time each feature of the installed build, and rewrite that table of the report; needs Python, Go, Java and cc
	cargo build --release --package whitewater-cli
	python3 crates/bench/benches/features.py $(TARGET)/release/whitewater >$(TARGET)/features.md
	printf '\nThis table was measured on %s, %s.\n' "$$(date +%F)" "$(PROCESSORS)" >>$(TARGET)/features.md
	sed '/^## Whole commands/,$$d' reports/performance.md | cat - $(TARGET)/features.md | cat -s >$(TARGET)/performance.md
	mv $(TARGET)/performance.md reports/performance.md
bench-baseline: ## compare the node with four libraries while mild faults last, and write the report; needs Python and Go
	cargo build --release --package whitewater-cli --features raft-rs,openraft
	python3 crates/bench/benches/baseline.py $(TARGET)/release/whitewater >$(TARGET)/baseline.md
	mv $(TARGET)/baseline.md reports/baseline.md
bench-grid: ## compare the node with the last release on a grid of links and loads, and write the report; needs RELEASED=PATH
	cargo build --release --package whitewater-cli
	python3 crates/bench/benches/node_grid.py $(TARGET)/release/whitewater $(RELEASED) >$(TARGET)/node-grid.md
	mv $(TARGET)/node-grid.md reports/node-grid.md
bench-commands: ## measure shrinking and external programs, and write the report; needs Python, Go, Java and cc
	cargo build --profile dist --package whitewater-cli
	python3 crates/bench/benches/commands.py $(TARGET)/dist/whitewater --report reports/shrinking.md
bench-machines: ## measure the speed of state machine tests, and write the report; needs Python and Go
	cargo build --profile dist --package whitewater-cli
	python3 crates/bench/benches/machines.py $(TARGET)/dist/whitewater >reports/state-machines.md
bench-stores: ## measure log store tests on the example's log, and write the report
	cargo build --profile dist --package whitewater-cli --package whitewater-store --bin whitewater --example wal
	python3 crates/bench/benches/stores.py $(TARGET)/dist/whitewater $(TARGET)/dist/examples/wal >reports/log-stores.md
bench-service: ## measure the kv example with 500 MB of state, and write the report; needs Linux and 6 GB of disk
	cargo build --profile dist --package whitewater-raft --features serde --example kv
	python3 crates/bench/benches/service.py $(TARGET)/dist/examples/kv >reports/service.md
bench-capacity: ## compare simulated catch-up times with those of the kv example, and write the report
	cargo build --profile dist --package whitewater-cli --package whitewater-raft --features whitewater-raft/serde --bin whitewater --example kv
	python3 crates/bench/benches/capacity.py $(TARGET)/dist/whitewater $(TARGET)/dist/examples/kv >reports/capacity.md
bench-deployments: ## compare predicted outages with real ones, and write the report; needs root, etcd, Consul and strace
	cargo build --profile dist --package whitewater-cli
	python3 crates/bench/benches/deployments $(TARGET)/dist/whitewater --saved $(TARGET)/deployments/trials.jsonl \
		--report reports/deployments.md $(DEPLOYMENTS)
bench-file-systems: ## see what ext4 and XFS leave after a power failure, and write the report; needs root
	python3 crates/bench/benches/file_systems.py >reports/file-systems.md
