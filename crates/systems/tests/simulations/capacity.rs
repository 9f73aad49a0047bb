//! Tests sizes and rates against arithmetic, and the capacity check against planted bugs and honest overloads.

use crate::runs::{load_scenario, run_plan};
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{CapacityPlan, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{Outcome, Verdict};

/// n1 leads, and gets 20 writes per second. n3 is down for the first 2 s, and then needs a snapshot.
fn plan(capacity: &str, actions: &str, more_fields: &str) -> Plan {
    let text = format!(
        r#"{{ version: 1, name: "sizes", nodes: 3, run_for: "20s", system: {{ whitewater: {{ pre_vote: 1, snapshot_every: 20 }} }},
          network: {{ latency: "100us" }}, disk: {{ sync: "100us" }}, capacity: {{ {capacity} }},
          clients: [{{ count: 1, every: "50ms", reads: 0 }}],
          timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }}, {{ at: "0s", do: {{ crash: {{ node: "n3" }} }}, for: "2s" }}, {actions}],
          {more_fields} }}"#
    );
    Scenario::parse("sizes.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1)
}

fn run(plan: Plan) -> Verdict {
    run_plan(plan, &Settings::default())
}

fn between(measure: &str, min: &str, max: &str) -> String {
    format!(
        r#"measure: ["{measure}"], expect: [{{ measured: {{ what: "{measure}", at_least: "{min}" }} }},
                                            {{ measured: {{ what: "{measure}", at_most: "{max}" }} }}]"#
    )
}

fn throttle(arguments: &str) -> String {
    format!(r#"{{ at: "0s", do: {{ throttle: {{ {arguments} }} }} }}"#)
}

fn campaign_plan(scenario: &Scenario, seed: u64, system: &str, bug: Option<&str>) -> Plan {
    let mut plan = scenario.plan(seed);
    (plan.system.name, plan.system.bug) = (system.to_owned(), bug.map(str::to_owned));
    plan
}

#[track_caller]
fn assert_fully_passes(verdict: &Verdict) {
    assert!(verdict.expected.iter().all(|result| result.held), "{:?}", verdict.expected);
    assert_eq!((verdict.outcome(), verdict.omitted_probe()), (Outcome::Held, None), "{:?}", verdict.expected);
}

#[test]
fn catch_up_takes_the_time_that_sizes_and_rates_give() {
    let lifted_throttle = r#"{ at: "0s", do: { throttle: { node: "n3", link_rate: "10KB/s" } }, for: "7s" }"#;
    for (capacity, actions) in [
        (r#"state_size: "50MB", link_rate: "80Mbit/s""#, String::new()),
        (r#"state_size: "50MB", disk_rate: "25MB/s", restore_time: "3s""#, String::new()),
        (r#"state_size: "50MB""#, throttle(r#"node: "n1", peer: "n3", one_way: "out", link_rate: "10MB/s""#)),
        (r#"restore_time: "5s""#, throttle(r#"node: "n3", one_way: "out", link_rate: "100KB/s""#)),
        (r#"restore_time: "1s""#, throttle(r#"node: "n3", slowdown: 5"#)),
        (r#"link_rate: "1GB/s""#, lifted_throttle.to_owned()),
    ] {
        assert_fully_passes(&run(plan(capacity, &actions, &between("catch_up_time", "4900ms", "5300ms"))));
    }
}

#[test]
fn links_disks_and_state_machines_add_to_the_commit_latency() {
    for capacity in [
        r#"command_size: "100KB", link_rate: "10MB/s""#,
        r#"command_size: "100KB", disk_rate: "10MB/s""#,
        r#"apply_time: "10ms""#,
    ] {
        // A follower applies the previous entry before it acknowledges the next.
        let max = if capacity.contains("apply") { "21ms" } else { "11ms" };
        assert_fully_passes(&run(plan(capacity, "", &between("commit_latency", "10ms", max))));
    }
}

#[test]
fn a_transfer_sends_each_chunk_once_even_if_it_takes_several_election_timeouts() {
    let capacity = r#"state_size: "10MB", link_rate: "1MB/s", restore_time: "2s", overtaking: false"#;
    assert_fully_passes(&run(plan(capacity, "", &between("link_bytes", "10MB", "10200KB"))));
}

#[test]
fn heartbeats_overtake_chunks_unless_the_network_is_ordered() {
    // A leader cannot tell the first chunks from lost ones, so it sends a few copies.
    let capacity = r#"state_size: "10MB", link_rate: "1MB/s""#;
    assert_fully_passes(&run(plan(capacity, "", &between("link_bytes", "11MB", "15MB"))));
    let mut ordered = plan(capacity, "", &between("link_bytes", "10MB", "10200KB"));
    ordered.network = ordered.network.in_order();
    assert_fully_passes(&run(ordered));
}

#[test]
fn few_large_entries_cross_a_link_at_most_three_times() {
    // The heartbeats overtake them. One that takes less than a heartbeat interval is rarely sent twice.
    for (command_size, max_bytes) in [
        ("20KB", "600KB"),
        ("70KB", "4200KB"),
        ("100KB", "6MB"),
        ("130KB", "7800KB"),
        ("160KB", "9600KB"),
        ("200KB", "12MB"),
    ] {
        let text = format!(
            r#"{{ version: 1, name: "large", nodes: 3, run_for: "20s", election_timeout: ["1s", "2s"], heartbeat: "50ms",
              capacity: {{ command_size: "{command_size}", link_rate: "1MB/s" }},
              clients: [{{ count: 1, every: "1s", reads: 0, timeout: "5s" }}],
              measure: ["link_bytes"], expect: [{{ measured: {{ what: "link_bytes", at_most: "{max_bytes}" }} }}] }}"#
        );
        let scenario = Scenario::parse("large.json", &text).unwrap();
        for seed in 1..=3 {
            let verdict = run(scenario.plan(seed));
            assert!(verdict.expected.iter().all(|result| result.held), "{:?}", verdict.expected);
        }
    }
}

#[test]
fn steady_writes_cross_a_slow_link_at_most_three_times_at_any_distance() {
    // The writes need half of the link. Where a round trip outlasts a heartbeat interval, copies follow each other closely.
    for latency_ms in [1, 20, 50, 75, 150] {
        for (kilobytes, gap_ms) in [(20, 40), (60, 125), (120, 250), (200, 500), (500, 1_000)] {
            let text = format!(
                r#"{{ version: 1, name: "steady", nodes: 3, run_for: "20s", settle: false, election_timeout: ["1s", "2s"],
                  heartbeat: "100ms", network: {{ latency: "{latency_ms}ms" }},
                  capacity: {{ command_size: "{kilobytes}KB", link_rate: "1MB/s" }},
                  timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }}],
                  chaos: [{{ every: "{}ms-{}ms", pick: [{{ do: {{ request: {{ node: "leader" }} }} }}] }}],
                  measure: ["link_bytes"], expect: [{{ measured: {{ what: "link_bytes", at_most: "{}KB" }} }}] }}"#,
                gap_ms / 2,
                3 * gap_ms / 2,
                3 * kilobytes * 20_000 / gap_ms
            );
            let scenario = Scenario::parse("steady.json", &text).unwrap();
            // A run in which each original arrives within a heartbeat interval of its copy looks like jitter to the leader.
            let missed = (1..=30).filter(|seed| run(scenario.plan(*seed)).unmet().next().is_some()).count();
            assert!(missed <= if latency_ms <= 50 { 0 } else { 10 }, "{missed} seeds of {text}");
        }
    }
}

#[test]
fn lost_acknowledgements_do_not_make_an_ordered_link_look_slow() {
    let text = r#"{ version: 1, name: "lossy", nodes: 3, run_for: "10s", settle: false, election_timeout: ["1s", "2s"],
        heartbeat: "100ms", system: { "whitewater-service": { pre_vote: 1, check_quorum: 1 } },
        network: { latency: "1ms", links: [{ latency: "45ms", loss: 0.2 }] },
        capacity: { command_size: "4KB", link_rate: "100MB/s", overtaking: false },
        chaos: [{ every: "50ms-150ms", pick: [{ do: { request: { node: "leader" } } }] }],
        timeline: [{ at: "1ms", do: { timeout: { node: "n1" } } }, { at: "2ms", do: { crash: { node: "n2" } } }],
        expect: [{ measured: { what: "commit_latency", percent: 100, at_most: "2s" } }] }"#;
    let scenario = Scenario::parse("lossy.json", text).unwrap();
    for seed in 1..=100 {
        let verdict = run(scenario.plan(seed));
        assert_eq!(verdict.unmet().next(), None, "seed {seed}");
    }
}

#[test]
fn waiting_to_resend_lost_entries_is_no_pause_for_a_slow_node() {
    let scenario = load_scenario("campaign/slow-return.json");
    for seed in [8, 132] {
        let mut plan = scenario.plan(seed);
        plan.network.all.loss = Chance::per_billion(50_000_000);
        plan.capacity.as_mut().unwrap().overtaking = true;
        assert_eq!(run(plan).stalled, None, "seed {seed}");
    }
}

/// The node returns far behind, and is cut off for a while. Without that cut, it catches up within a heartbeat.
#[test]
fn catch_up_time_is_exact_whenever_the_node_returns() {
    for start in (8_000..8_250).step_by(23) {
        for cut in [1, 130, 380] {
            let text = format!(
                r#"{{ version: 1, name: "a", nodes: 3, run_for: "10s", settle: false, election_timeout: ["1s", "2s"],
                  heartbeat: "20ms", latency: "1ms", capacity: {{ link_rate: "10MB/s" }}, clients: [{{ count: 2, every: "50ms" }}],
                  timeline: [{{ at: "1ms", do: {{ timeout: {{ node: "n1" }} }} }},
                    {{ at: "3s", do: {{ crash: {{ node: "n3" }} }}, for: "{}ms" }},
                    {{ at: "{start}ms", do: {{ isolate: {{ node: "n3" }} }}, for: "{cut}ms" }}],
                  expect: [{{ measured: {{ what: "catch_up_time", at_least: "{cut}ms" }} }},
                    {{ measured: {{ what: "catch_up_time", at_most: "{}ms" }} }}] }}"#,
                start - 3_000,
                cut + 50
            );
            let verdict = run(Scenario::parse("a.json", &text).unwrap().plan(1));
            assert!(
                verdict.expected.iter().all(|result| result.held),
                "{start}, {cut}: {:?}",
                verdict.expected
            );
        }
    }
}

#[test]
fn an_unfinished_catch_up_meets_no_upper_bound() {
    let verdict =
        run(plan(r#"state_size: "30MB", link_rate: "1MB/s""#, "", &between("catch_up_time", "1s", "1h")));
    let unmet = Vec::from_iter(verdict.unmet());
    assert!(matches!(unmet[..], [result] if result.measured.contains("n3 was still behind")), "{unmet:?}");
}

#[test]
fn a_raft_without_flow_control_fills_the_buffer_and_gets_a_note() {
    let capacity = r#"state_size: "50MiB", link_rate: "5MiB/s", link_buffer: "20MiB""#;
    let mut plan = plan(capacity, "", &between("link_queue", "20MiB", "23MiB"));
    plan.system.options.insert("flow_control".to_owned(), 0);
    let verdict = run(plan);
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
    assert!(verdict.omitted_probe().is_some_and(|note| note.contains("declare flow control")));
}

#[test]
fn an_honest_overload_gets_a_note() {
    for (capacity, actions) in [
        (r#"command_size: "100KB", link_rate: "1MB/s""#, String::new()),
        (r#"command_size: "100KB""#, throttle(r#"node: "n3", link_rate: "1MB/s""#)),
        (r#"command_size: "100KB""#, throttle(r#"node: "n3", disk_rate: "1MB/s""#)),
        (r#"apply_time: "1ms""#, throttle(r#"node: "n3", slowdown: 100"#)),
        (r#"state_size: "100TB""#, throttle(r#"node: "n3", link_rate: "1B/s""#)),
    ] {
        let verdict = run(plan(capacity, &actions, ""));
        assert_eq!(verdict.outcome(), Outcome::Held, "{capacity} {actions}: {:?}", verdict.expected);
        assert!(
            verdict.omitted_probe().is_some_and(|note| note.contains("little capacity")),
            "{capacity} {actions}"
        );
    }
}

#[test]
fn a_quorum_that_stalls_until_the_faults_end_is_named() {
    let mut stall_count = 0;
    for (nodes, down) in [(3, &["n2"][..]), (5, &["n2", "n4"])] {
        for options in ["pre_vote: 0", "pre_vote: 1, check_quorum: 1", "flow_control: 0, check_quorum: 1"] {
            for (command_size, link_rate) in
                [("100B", "1MB/s"), ("16KB", "1MB/s"), ("1MB", "1MB/s"), ("16KB", "2KB/s")]
            {
                let crashes = String::from_iter(
                    down.iter().map(|node| format!(r#"{{ crash: {{ node: "{node}" }} }}, "#)),
                );
                let text = format!(
                    r#"{{ version: 1, name: "slow-quorum", nodes: {nodes}, run_for: "20s", system: {{ whitewater: {{ {options} }} }},
                      network: {{ latency: "1ms", in_order: true }}, capacity: {{ command_size: "{command_size}", link_rate: "1GB/s" }},
                      timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }},
                        {{ at: "1s", do: [{crashes}{{ throttle: {{ node: "n3", link_rate: "{link_rate}" }} }}], for: "1h" }},
                        {{ at: "1100ms", do: {{ request: {{ node: "n1", count: 20 }} }} }}],
                      expect: [{{ before_recovery: "commit > 1" }}, {{ before_recovery: "commit > 20" }}] }}"#
                );
                let verdict = run(Scenario::parse("slow-quorum.json", &text).unwrap().plan(1));
                let is_named =
                    verdict.omitted_probe().is_some_and(|note| note.contains("stopped committing"));
                match verdict.unmet().count() {
                    0 => assert!(!is_named, "{text}"),
                    1 => {}
                    _ => {
                        assert!(is_named, "{:?}: {text}", verdict.omitted_probe());
                        stall_count += 1;
                    }
                }
            }
        }
    }
    assert!(stall_count >= 4, "{stall_count} stalls");
}

#[test]
fn retries_that_saturate_the_disks_get_a_note() {
    let text = r#"{ version: 1, name: "storm", nodes: 3, run_for: "5s", client_retries: "next_node", system: { whitewater: { forward: true } },
        capacity: { command_size: "8KB", disk_rate: "1MiB/s" }, clients: [{ count: 1, every: "60ms", reads: 0, timeout: "100ms" }],
        timeline: [{ at: "2s", do: { stall_disk: { node: "all" } } }] }"#;
    let verdict = run(Scenario::parse("storm.json", text).unwrap().plan(1));
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
    assert!(
        verdict.omitted_probe().is_some_and(|note| note.contains("retry storm")),
        "{:?}",
        verdict.expected
    );
}

#[test]
fn a_leader_keeps_no_more_entries_than_its_limit() {
    let mut plan = plan(r#"command_size: "10KB", restore_time: "5s""#, "", "");
    assert_fully_passes(&run(plan.clone()));
    plan.system.options.insert("max_log_bytes".to_owned(), 500_000);
    assert!(
        run(plan)
            .stalled
            .is_some_and(|stall| stall.facts[0].text.contains("the log was compacted during each"))
    );
}

#[test]
fn snapshots_that_keep_a_follower_up_to_date_get_a_note() {
    let mut plan = plan(r#"command_size: "10KB", restore_time: "120ms""#, "", "");
    plan.system.options.insert("snapshot_every".to_owned(), 1);
    assert_fully_passes(&run(plan.clone()));
    plan.system.options.insert("max_log_bytes".to_owned(), 1);
    let verdict = run(plan);
    let note = verdict.omitted_probe();
    assert!(note.is_some_and(|note| note.contains("one snapshot after another")), "{note:?}");
}

#[test]
fn snapshots_of_earlier_runs_do_not_count() {
    let mut runner = (whitewater_systems::SYSTEMS[0].runner)();
    for _ in 0..6 {
        assert_fully_passes(
            &runner.run(plan(r#"state_size: "1MB""#, "", ""), &Settings::default()).expect("it runs"),
        );
    }
}

#[test]
fn a_leader_that_floods_its_own_quorum_is_not_excused() {
    let lost_node = r#"{ at: "2s", do: { crash: { node: "n2" } }, standing: true }"#;
    let mut plan = plan(r#"state_size: "50MiB", link_rate: "3MiB/s", link_buffer: "16MiB""#, lost_node, "");
    "whitewater-service".clone_into(&mut plan.system.name);
    plan.system.options.insert("check_quorum".to_owned(), 1);
    // n3 needs the snapshot only if it has missed more than a window.
    plan.system.options.insert("max_in_flight".to_owned(), 8);
    let verdict = run(plan.clone());
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
    // The capacity check has no note, which would take precedence.
    assert!(
        verdict.omitted_probe().is_some_and(|note| note.contains("no quorum without it")),
        "{:?}",
        verdict.expected
    );
    plan.system.bug = Some("heartbeats-repeat-chunks".to_owned());
    let verdict = run(plan);
    assert!(verdict.stalled.is_some(), "{:?}", verdict.omitted_probe());
}

#[test]
fn campaign_finds_each_planted_bug_and_names_its_cause() {
    let scenario = load_scenario("campaign/capacity.json");
    for (bug, cause) in [
        ("heartbeats-repeat-chunks", "sent chunk"),
        ("heartbeats-repeat-entries", "were repeats"),
        ("compacts-during-restore", "the log was compacted during each"),
        ("refuses-writes-during-transfer", "committed none of"),
    ] {
        let run_seed = |seed, bug| run(campaign_plan(&scenario, seed, "whitewater-service", bug));
        let (seed, stall) =
            (1..=20).find_map(|seed| Some((seed, run_seed(seed, Some(bug)).stalled?))).expect(bug);
        assert!(stall.facts[0].text.contains(cause), "{bug}: {}", stall.facts[0].text);
        assert_fully_passes(&run_seed(seed, None));
    }
}

#[test]
fn other_faults_stay_safe_with_sizes_and_observing_changes_nothing() {
    let (link_rate, disk_rate) = (Some(50_000_000), Some(100_000_000));
    let capacity = CapacityPlan {
        link_rate,
        disk_rate,
        apply_time: 10_000,
        snapshot_time: 500_000,
        ..CapacityPlan::default()
    };
    let scenario = load_scenario("campaign/combined.json");
    for seed in 1..=30 {
        let mut plan = scenario.plan(seed);
        plan.capacity = Some(capacity.clone());
        if seed % 2 == 0 {
            plan.network = plan.network.in_order();
        }
        let traced = run_plan(
            plan.clone(),
            &Settings { keep: TraceRetention::All, action_log: true, ..Settings::default() },
        );
        assert_eq!((traced.outcome(), traced.digest), (Outcome::Held, run(plan).digest), "seed {seed}");
    }
}

#[test]
fn requests_without_a_response_count_against_a_latency_bound() {
    let outage = r#"{ at: "5s", do: { throttle: { node: "all", link_rate: "10B/s" } }, for: "15s" }"#;
    let verdict = run(plan("", outage, &between("commit_latency", "0s", "20ms")));
    assert!(verdict.expected.iter().any(|result| !result.held && result.what.contains("at most")));
}

#[test]
fn a_catch_up_without_a_snapshot_says_so() {
    let mut plan = plan(
        r#"command_size: "10KB", state_size: "5GB", link_rate: "2MB/s""#,
        "",
        r#"measure: ["catch_up_time"]"#,
    );
    plan.system.options.insert("snapshot_every".to_owned(), 0);
    assert!(run(plan).expected[0].measured.contains("the state was NOT transferred"));
}
