//! Tests that the simulator finds each planted bug of `whitewater-service`, and passes the service without them.

use crate::all_options::lacks_in_service;
use crate::runs::{load_scenario, run_plan};
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;

/// Random faults rarely keep a node with an old configuration apart for so long.
const REUSED_ID: &str = r#"{
  version: 1, name: "reused-id", about: "A node with an old configuration asks a new node with the same ID for its vote.",
  nodes: 4, run_for: "6s", system: { "whitewater-service": { members: 3 } },
  network: { latency: "2ms" }, disk: { sync: "200us" },
  timeline: [
    { at: "10ms", do: { timeout: { node: "n1" } } },
    { at: "200ms", do: { isolate: { node: "n3" } }, for: "2700ms" },
    { at: "300ms", do: { members: { voters: ["n4"] } } },
    { at: "2s", do: { wipe: { node: "n1" } }, for: "10ms" },
    { at: "2s", do: { crash: { node: "n2" } } },
    { at: "2100ms", note: "n1 is admitted, but gets no entries.", do: { drop: { kind: "append_entries", to: "n1", from_nth: 2 } } },
    { at: "2200ms", do: { add: { node: "n1", learner: true } } },
    { at: "3s", do: { partition: { groups: [["n1", "n3"]] } } },
  ],
}"#;

fn on_service(mut plan: Plan, bug: Option<&str>) -> Plan {
    "whitewater-service".clone_into(&mut plan.system.name);
    plan.system.bug = bug.map(str::to_owned);
    plan
}

fn violates(plan: Plan, property: Property) -> bool {
    run_plan(plan, &Settings::default()).violations().any(|violation| violation.property == property)
}

fn assert_passes(plan: Plan) {
    let verdict = run_plan(plan, &Settings::default());
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.violations().next());
}

#[test]
fn operations_campaign_finds_the_planted_bugs() {
    let scenario = load_scenario("campaign/operations.json");
    for (bug, property) in [
        ("admits-empty-voter", Property::PersistBeforeSend),
        ("bootstraps-empty-disk", Property::PersistBeforeSend),
        ("founds-second-cluster", Property::ElectionSafety),
        ("ignores-lost-writes", Property::PersistBeforeSend),
        ("compares-only-write-counts", Property::PersistBeforeSend),
        ("skips-snapshot-file-sync", Property::Panicked),
        ("restore-forgets-sessions", Property::ExactlyOnce),
    ] {
        let seed = (1..=2_000).find(|seed| violates(on_service(scenario.plan(*seed), Some(bug)), property));
        assert_passes(on_service(scenario.plan(seed.unwrap_or_else(|| panic!("{bug} was not found"))), None));
    }
}

#[test]
fn operations_campaign_finds_bugs_in_sessions_tasks_files_and_stops() {
    let scenario = load_scenario("campaign/operations.json");
    for (bug, symptom) in [
        ("confuses-sessions", "of the session that client"),
        ("waits-for-lost-task", "commits nothing"),
        ("keeps-leftover-files", "the disk is full"),
        ("yields-to-old-cluster", "the storage belongs to cluster"),
        ("trusts-outdated-configuration", "without a leader's confirmation"),
    ] {
        let seed = (1..=500).find(|seed| {
            let verdict = run_plan(on_service(scenario.plan(*seed), Some(bug)), &Settings::default());
            let mut facts = verdict.violations().chain(&verdict.stalled).flat_map(|failure| &failure.facts);
            facts.any(|fact| fact.text.contains(symptom))
        });
        assert_passes(on_service(scenario.plan(seed.unwrap_or_else(|| panic!("{bug} was not found"))), None));
    }
}

#[test]
fn replacements_campaign_finds_elections_of_a_node_that_is_catching_up() {
    let scenario = load_scenario("campaign/replacements.json");
    for bug in ["takes-over-before-catching-up", "votes-before-catching-up"] {
        let seed = (1..=2_000)
            .find(|seed| violates(on_service(scenario.plan(*seed), Some(bug)), Property::LeaderCompleteness));
        assert_passes(on_service(scenario.plan(seed.unwrap_or_else(|| panic!("{bug} was not found"))), None));
    }
}

#[test]
fn campaigns_find_bugs_that_need_silence_overtaking_or_a_stopped_clock() {
    for (campaign, bug, symptom) in [
        ("stopped-clock", "admits-under-lease", "lost its disk"),
        ("stopped-clock", "done-without-quorum", "acknowledged the membership change"),
        ("bursts", "heeds-old-rejection", "did not catch up"),
        ("slow-return", "resends-overtaken-entries", "were repeats"),
        ("slow-return", "campaigns-with-old-tail", "a new leader was elected"),
        ("all-options", "queues-reads-without-limit", "above the limit"),
        ("late-promotions", "promotes-lagging-learner", "entries behind"),
        ("late-promotions", "follows-dead-leader", "has not heard from it"),
        ("all-options", "believes-old-join-request", "has lost its state"),
    ] {
        let scenario = load_scenario(&format!("campaign/{campaign}.json"));
        let plan = |seed, bug| {
            let mut plan = on_service(scenario.plan(seed), bug);
            plan.system.options.retain(|name, _| !lacks_in_service(name));
            plan
        };
        let seed = (1..=2_000).find(|seed| {
            let verdict = run_plan(plan(*seed, Some(bug)), &Settings::default());
            let mut facts = verdict.violations().chain(&verdict.stalled).flat_map(|failure| &failure.facts);
            facts.any(|fact| fact.text.contains(symptom))
        });
        assert_passes(plan(seed.unwrap_or_else(|| panic!("{bug} was not found")), None));
    }
}

#[test]
fn stale_reads_are_allowed_only_on_request_and_once_a_clock_has_broken_a_lease() {
    let scenario = load_scenario("campaign/stopped-clock.json");
    let strict_plan = |seed| {
        let mut plan = scenario.plan(seed);
        plan.allow_stale_reads = false;
        plan
    };
    let seed =
        (1..=50).find(|seed| violates(strict_plan(*seed), Property::FreshReads)).expect("a read is stale");
    assert_passes(scenario.plan(seed));
    let leases = load_scenario("campaign/leases.json");
    assert!((1..=20).any(|seed| {
        let mut plan = leases.plan(seed);
        plan.system.bug = Some("reads-locally".to_owned());
        plan.allow_stale_reads = true;
        violates(plan, Property::FreshReads)
    }));
}

#[test]
fn only_a_system_that_reuses_ids_replaces_a_disk_while_a_voter_lags() {
    for (system, expectation) in [("whitewater-service", "before_recovery"), ("whitewater", "never")] {
        let text = format!(
            r#"{{ version: 1, name: "a", nodes: 5, run_for: "3s", expect: [{{ {expectation}: "completed(a)" }}],
              system: {{ "{system}": {{ members: 5, check_quorum: 1 }} }},
              timeline: [{{ at: "0s", do: {{ isolate: {{ node: "n3" }} }} }},
                {{ id: "a", at: "1s", do: {{ replace_disk: {{ node: "n2" }} }} }}] }}"#
        );
        assert_passes(
            Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1),
        );
    }
}

#[test]
fn large_writes_keep_up_on_half_loaded_links_with_jitter() {
    for (latency, size, period) in [(40, 400, 200), (80, 400, 200), (150, 400, 200), (150, 200, 100)] {
        let text = format!(
            r#"{{ version: 1, name: "a", nodes: 3, run_for: "20s", settle: false, election_timeout: ["1s", "2s"], heartbeat: "100ms",
              system: {{ "whitewater-service": {{ pre_vote: 1, check_quorum: 1 }} }},
              network: {{ latency: "{latency}ms-{}ms" }}, capacity: {{ command_size: "{size}KB", link_rate: "4MiB/s" }},
              clients: [{{ count: 1, every: "{period}ms", reads: 0, timeout: "60s" }}],
              timeline: [{{ at: "1ms", do: {{ timeout: {{ node: "n1" }} }} }}],
              expect: [{{ committed_at_least: {} }}] }}"#,
            latency + latency / 10,
            17_000 / period
        );
        let scenario = Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
        for seed in 1..=100 {
            assert_passes(scenario.plan(seed));
        }
    }
}

#[test]
fn node_with_a_prepared_log_can_join() {
    let text = r#"{ version: 1, name: "a", nodes: 3, run_for: "3s", system: { "whitewater-service": { members: 2 } },
      start: [{ node: ["n1", "n2", "n3"], term: 2, log: [1] }], expect: [{ finally: "completed(a)" }],
      timeline: [{ id: "a", at: "1s", do: { add: { node: "n3" } } }] }"#;
    assert_passes(Scenario::parse("a.json", text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1));
}

#[test]
fn scripted_restores_find_incomplete_detection_at_once() {
    for (name, bug) in [
        ("disk/backup-writes-alone.json", "compares-only-write-counts"),
        ("disk/backup-lacks-vote.json", "ignores-lost-writes"),
    ] {
        let plan = load_scenario(name).plan(1);
        assert!(violates(on_service(plan.clone(), Some(bug)), Property::PersistBeforeSend), "{name}");
        assert_passes(on_service(plan, None));
    }
}

#[test]
fn vote_of_a_node_with_a_reused_id_is_found() {
    let scenario =
        Scenario::parse("reused-id.json", REUSED_ID).unwrap_or_else(|errors| panic!("{}", errors[0]));
    assert!(violates(
        on_service(scenario.plan(1), Some("votes-before-catching-up")),
        Property::LeaderCompleteness
    ));
    assert_passes(scenario.plan(1));
}

/// A removed node that missed the end of the change still has n3 as a voter, and tells the new n3 so just after
/// the recovery check has restarted all nodes.
#[test]
fn outdated_configuration_does_not_stop_a_new_node() {
    let text = r#"{ version: 1, name: "a", about: "A.", nodes: 4, seed: 8755782338522180952, seeds: "fixed", run_for: "3.864999473s",
      system: { "whitewater-service": { members: 4, pre_vote: 0, snapshot_every: 0 } },
      network: { latency: "1ms" }, disk: { sync: "1ms", crash_leaves: "all" },
      timeline: [
        { at: "0s", do: { wipe: { node: "n3" } } },
        { at: "575.5ms", do: { isolate: { node: "n4" } }, for: "858.886837ms" },
        { at: "2.776855969s", do: { members: { voters: ["n1", "n4"], ask: "n4" } } },
        { at: "2.838355969s", do: { isolate: { node: "n4" } } },
        { at: "2.962355969s", do: { timeout: { node: "n1" } } },
        { at: "2.969355969s", do: { members: { voters: "n4", ask: "n4" } } },
        { at: "3.100855969s", do: { request: { node: "n3", client: 1, what: { put: 0 } } } },
        { at: "3.112355969s", do: { members: { voters: "n3", ask: "n4" } } },
        { at: "3.114855969s", do: { swap_disk: { node: "n3" } } },
        { at: "3.116355969s", do: { request: { node: "n3", client: 2, what: { put: 0 } } } },
      ] }"#;
    assert_passes(
        Scenario::parse("a.json", text)
            .unwrap_or_else(|errors| panic!("{}", errors[0]))
            .plan(8_755_782_338_522_180_952),
    );
}

#[test]
fn stored_scenario_with_no_identity_still_runs() {
    for name in ["campaign/default.json", "campaign/snapshots.json", "campaign/operations.json"] {
        let scenario = load_scenario(name);
        for seed in 1..=15 {
            let mut plan = on_service(scenario.plan(seed), None);
            plan.system.options.insert("no_identity".to_owned(), 1);
            plan.system.options.remove("recover_wiped");
            assert_passes(plan);
        }
    }
}
