//! Tests what clients see of regions, of faults that degrade, and of each habit of the presets.

use crate::runs::run_plan;
use std::ops::RangeInclusive;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;

const WRITER: &str = r#"count: 1, think: "50ms", reads: 0"#;
const REGIONS: &str = r#"regions: { a: { nodes: "n1", rtt: { b: "80ms", c: "80ms" } }, b: { nodes: "n2", rtt: { c: "10ms" } }, c: { nodes: "n3" } }"#;

/// The values of a measure in 15 runs, in ascending order: the sum in each run, in milliseconds if it is a time. n1 leads
/// first, and `faults` are timeline entries.
fn measure(name: &str, fields: &str, client: &str, faults: &[&str]) -> Vec<u64> {
    let faults = Vec::from_iter(
        faults.iter().map(|fault| format!(r#"{{ at: {{ between: ["4s", "5s"] }}, {fault} }}"#)),
    );
    let text = format!(
        r#"{{ version: 1, name: "a", nodes: 3, run_for: "16s", election_timeout: ["1s", "2s"], {fields},
        network: {{ latency: "200us" }}, disk: {{ sync: "100us" }}, clients: [{{ {client} }}], measure: ["{name}"],
        timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }}, {}] }}"#,
        faults.join(", ")
    );
    let scenario = Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let (measure, unit) = (
        Measure::from_name(name).expect("it is a measure"),
        if name == "leader_changes" { 1 } else { 1_000_000 },
    );
    let mut values = Vec::from_iter((1..=15).map(|seed| {
        let verdict = run_plan(scenario.plan(seed), &Settings::default());
        assert!(verdict.outcome() == Outcome::Held, "seed {seed} of {text}");
        (verdict.measures.histograms[&measure].sum() / unit) as u64
    }));
    values.sort_unstable();
    values
}

#[track_caller]
fn assert_median_outage(expected: RangeInclusive<u64>, fields: &str, client: &str, faults: &[&str]) {
    let outages = measure("longest_outage", fields, &format!("{WRITER}, {client}"), faults);
    assert!(expected.contains(&outages[7]), "{outages:?}");
}

fn runs_with_election(fields: &str, faults: &[&str]) -> usize {
    measure("leader_changes", fields, WRITER, faults).iter().filter(|changes| **changes > 0).count()
}

const ETCD: &str = r#"preset: "etcd""#;
/// Here a cut ends with its fault.
const WITHOUT_TCP: &str = r#"preset: "etcd", tcp_streams: false"#;
const CONSUL: &str = r#"preset: "consul""#;

#[test]
fn stalled_leader_is_replaced_in_etcd_and_stops_all_writes_in_consul() {
    let stall = [r#"do: { stall_disk: { node: "n1" } }, for: "4s""#];
    assert_eq!([ETCD, CONSUL].map(|preset| runs_with_election(preset, &stall)), [15, 0]);
    assert_median_outage(1_100..=1_700, ETCD, r#"timeout: "300ms""#, &stall);
    assert_median_outage(3_900..=4_100, CONSUL, r#"timeout: "300ms""#, &stall);
}

#[test]
fn stalled_followers_depose_only_a_leader_whose_heartbeats_wait_for_the_disk() {
    let followers = [r#"do: { stall_disk: { node: ["n2", "n3"] } }, for: "3s""#];
    assert_eq!([ETCD, CONSUL].map(|preset| runs_with_election(preset, &followers)), [15, 0]);
    // A blocked etcd counts no ticks, so it does not notice that the others were silent too.
    assert_eq!(runs_with_election(ETCD, &[r#"do: { stall_disk: { node: "all" } }, for: "3s""#]), 0);
}

#[test]
fn failover_takes_longer_with_a_polled_timer_and_a_sticky_leader() {
    let kill = [r#"do: { kill: { node: "n1" } }"#];
    assert_median_outage(1_100..=1_700, ETCD, r#"timeout: "300ms""#, &kill);
    assert_median_outage(2_500..=3_500, CONSUL, r#"timeout: "300ms""#, &kill);
    // etcd drops a write that it has forwarded to the dead leader, and Consul reports the error.
    assert_median_outage(5_000..=5_100, ETCD, r#"timeout: "5s", node: "n2""#, &kill);
    assert_median_outage(2_500..=3_500, CONSUL, r#"timeout: "5s", node: "n2""#, &kill);
}

#[test]
fn resumed_followers_reelect_their_leader_at_once_only_in_consul() {
    let freeze = [r#"do: { pause: { node: ["n2", "n3"] } }, for: "3s""#];
    assert_median_outage(3_900..=4_600, ETCD, r#"timeout: "300ms""#, &freeze);
    assert_median_outage(2_900..=3_500, CONSUL, r#"timeout: "300ms""#, &freeze);
}

#[test]
fn forwarded_read_returns_through_the_follower() {
    for preset in [ETCD, CONSUL] {
        // Three round trips of 80 ms: to the follower, from there to the leader, and from there to a quorum.
        let reader = r#"count: 1, think: "50ms", reads: 1, timeout: "2s", region: "a", node: "n2""#;
        let waits = measure("longest_outage", &format!("{preset}, {REGIONS}"), reader, &[r#"do: "heal""#]);
        assert!((240..=260).contains(&waits[7]), "{waits:?}");
    }
}

#[test]
fn failover_starts_at_the_cut_although_the_leader_resigns_early() {
    let [cut, crash] = ["isolate", "crash"].map(|action| {
        measure("failover_time", CONSUL, WRITER, &[&format!(r#"do: {{ {action}: {{ node: "n1" }} }}"#)])[7]
    });
    assert!(cut.abs_diff(crash) < 150, "{cut} {crash}");
}

#[test]
fn graceful_stop_is_brief_only_with_a_transfer() {
    let stop = [r#"do: { stop: { node: "leader" } }, for: "8s""#];
    assert_median_outage(0..=100, ETCD, "", &stop);
    assert_median_outage(0..=100, r#"heartbeat: "100ms""#, "", &stop);
    assert_median_outage(2_500..=3_500, CONSUL, "", &stop);
}

#[test]
fn overlapping_faults_do_not_shorten_an_outage() {
    let kills = [
        r#"do: { kill: { node: "n1" } }, for: "2s" }, { at: "5500ms", do: { stop: { node: ["n1", "n2"] } }, for: "6s""#,
    ];
    assert_median_outage(6_000..=9_500, ETCD, "", &kills);
    // This one delays the first election, and must not pass for the start-up.
    let early = [r#"do: "heal" }, { at: "0s", do: { slow_disk: { node: "all", sync: "1m" } }, for: "8s""#];
    assert_median_outage(7_900..=11_000, ETCD, "", &early);
}

#[test]
fn slow_disk_costs_the_fsyncs_of_one_write_and_leaves_no_backlog() {
    let slow = [r#"do: { slow_disk: { node: "all", sync: "200ms" } }, for: "5s""#];
    // Two fsyncs on the leader, and then two on a follower.
    assert_median_outage(800..=810, CONSUL, r#"timeout: "2s""#, &slow);
    // The log's fsync, or what remains of the backend's two.
    assert_median_outage(350..=500, ETCD, r#"timeout: "2s""#, &slow);
    let busy = measure("longest_outage", ETCD, r#"count: 5, every: "20ms", reads: 0, timeout: "2s""#, &slow);
    assert!(busy[14] < 700, "{busy:?}");
    // No attempt is answered in time, and the client has hung up when the answer comes.
    assert_median_outage(4_800..=5_300, CONSUL, r#"timeout: "300ms""#, &slow);
}

#[test]
fn write_through_a_follower_crosses_the_regions_four_times() {
    for preset in [ETCD, CONSUL] {
        let fields = format!("{preset}, {REGIONS}");
        assert_median_outage(160..=165, &fields, r#"node: "n2""#, &[]);
        assert_median_outage(80..=85, &fields, r#"node: "n1""#, &[]);
        assert_median_outage(160..=165, &fields, r#"node: "n1", region: "b""#, &[]);
    }
}

#[test]
fn clients_are_cut_off_and_slowed_down_with_their_region() {
    let fields = format!("{ETCD}, {REGIONS}");
    for fault in [
        r#"isolate: { node: "b" }"#,
        r#"partition: { groups: ["b"] }"#,
        r#"isolate: { node: "b", one_way: "in" }"#,
    ] {
        let fault = format!(r#"do: {{ {fault} }}, for: "5s""#);
        assert_median_outage(
            4_900..=6_000,
            &format!("{WITHOUT_TCP}, {REGIONS}"),
            r#"region: "b""#,
            &[&fault],
        );
        assert_median_outage(80..=85, &fields, r#"node: "n1""#, &[&fault]);
    }
    let slow = [r#"do: { slow_link: { node: "b", latency: "100ms" } }, for: "5s""#];
    assert_median_outage(360..=365, &fields, r#"node: "n1", region: "b""#, &slow);
}

#[test]
fn link_faults_affect_only_their_links_and_only_for_a_while() {
    let on_link = |effect: &str| format!(r#"do: {{ {effect} }}, for: "5s""#);
    for (effect, through_n2) in [
        (r#"slow_link: { node: "n1", peer: "n2", latency: "100ms" }"#, 200..=205),
        (r#"slow_link: { node: "n1", peer: "n2", latency: "100ms", one_way: "out" }"#, 100..=105),
        (r#"slow_link: { node: "n1", peer: "n2", jitter: "100ms" }"#, 150..=300),
        (r#"slow_link: { node: "n1", peer: "n2", loss: 0.1 }"#, 200..=1_500),
        (r#"flap: { node: "n1", peer: "n2", every: "300ms" }"#, 300..=1_600),
        (r#"isolate: { node: "n1", peer: "n2" }"#, 4_900..=5_600),
    ] {
        assert_median_outage(through_n2, WITHOUT_TCP, r#"node: "n2""#, &[&on_link(effect)]);
        assert_median_outage(0..=5, ETCD, r#"node: "n3""#, &[&on_link(effect)]);
    }
    let healed = [r#"do: { isolate: { node: "n1", peer: "n2" } } }, { at: "6s", do: "heal""#];
    assert_median_outage(1_000..=2_600, WITHOUT_TCP, r#"node: "n2""#, &healed);
}

#[test]
fn cut_lasts_until_the_next_retransmission() {
    let cut = |length| format!(r#"do: {{ isolate: {{ node: "n1", peer: "n2" }} }}, for: "{length}""#);
    let client = r#"timeout: "20s", node: "n2""#;
    // A forwarded write is sent again 0.2, 0.6 and 1.4 s after its loss, or up to 0.2 s later if a probe came first.
    assert_median_outage(1_300..=1_700, ETCD, client, &[&cut("900ms")]);
    assert_median_outage(6_100..=6_700, ETCD, client, &[&cut("5s")]);
    // Without TCP it is gone, and the node gives up on it.
    assert_median_outage(7_000..=7_100, WITHOUT_TCP, client, &[&cut("900ms")]);
    assert!(runs_with_election(ETCD, &[r#"do: { isolate: { node: "n1" } }, for: "900ms""#]) >= 7);
}

#[test]
fn busy_connection_repairs_a_loss_sooner_than_an_idle_one() {
    let loss = [r#"do: { slow_link: { node: "n1", peer: "n2", loss: 0.01 } }, for: "1s""#];
    let [idle, busy] = [r#"think: "1ms""#, r#"every: "4ms""#].map(|pace| {
        measure("longest_outage", CONSUL, &format!(r#"count: 1, {pace}, reads: 0, node: "n2""#), &loss)[7]
    });
    assert!(idle >= 200 && busy < 50, "{idle} {busy}");
}

#[test]
fn consul_leader_is_slow_to_notice_a_follower_that_was_down() {
    // The leader calls about 6 s and 11 s after the stop, and the follower times out in between.
    let stop = [r#"do: "heal" }, { at: "500ms", do: { stop: { node: "n2" } }, for: "7500ms""#];
    assert_eq!(runs_with_election(CONSUL, &stop), 15);
    assert_eq!(runs_with_election(&format!("{CONSUL}, replication_backoff: false"), &stop), 0);
}

#[test]
fn round_robin_returns_to_an_isolated_node_but_not_to_one_that_has_exited() {
    let downtime = |fields: &str, action: &str| {
        measure("downtime", fields, WRITER, &[&format!(r#"do: {{ {action}: {{ node: "n2" }} }}, for: "5s""#)])
            [7]
    };
    assert!(downtime(ETCD, "isolate") > 4_000);
    assert!(downtime(&format!(r#"{ETCD}, client_retries: "next_node""#), "isolate") < 600);
    assert_median_outage(0..=5, ETCD, "", &[r#"do: { kill: { node: "n2" } }"#]);
}

#[test]
fn restarted_etcd_cluster_elects_before_the_min_timeout() {
    let restart = [r#"do: { kill: { node: "all" } }, for: "10ms""#];
    assert_median_outage(150..=800, ETCD, "", &restart);
    assert_median_outage(1_000..=1_700, &format!("{ETCD}, tick_advance: false"), "", &restart);
}

#[test]
fn etcd_follower_serves_reads_in_batches_and_fails_them_for_a_new_leader() {
    let reader = r#"think: "1ms", reads: 1, timeout: "5s", node: "n2""#;
    let waits =
        measure("longest_outage", ETCD, &format!("count: 1, {reader}"), &[r#"do: { kill: { node: "n1" } }"#]);
    assert!((900..=1_700).contains(&waits[7]), "{waits:?}");
    // One answer comes per two round trips, however many clients wait.
    let waits = measure("longest_outage", &format!("{ETCD}, {REGIONS}"), &format!("count: 8, {reader}"), &[]);
    assert!(waits[0] >= 160, "{waits:?}");
}

#[test]
fn presets_stay_safe_and_recover_under_every_kind_of_fault() {
    let faults = [
        r#"slow_disk: { node: "random", sync: { uniform: ["1ms", "300ms"] } }"#,
        r#"slow_link: { node: "random", latency: "40ms", jitter: "100ms", loss: 0.2 }"#,
        r#"flap: { node: "leader", peer: "follower", every: "70ms" }"#,
        r#"isolate: { node: "leader" }"#,
        r#"stop: { node: "leader" }"#,
        r#"kill: { node: "random" }"#,
        r#"crash: { node: "random", after_effects: { between: [0, 3] } }"#,
        r#"crash: { node: "all" }"#,
        r#"fail_disk: { node: "random" }"#,
        r#"pause: { node: "leader" }"#,
    ];
    let picks = faults
        .map(|fault| format!(r#"{{ do: {{ {fault} }}, for: {{ uniform: ["1ms", "900ms"] }} }}"#))
        .join(", ");
    for (preset, in_order) in [(ETCD, true), (ETCD, false), (CONSUL, true), (CONSUL, false)] {
        let text = format!(
            r#"{{ version: 1, name: "a", nodes: {{ one_of: [1, 3, 5] }}, run_for: "8s", {preset}, election_timeout: "200ms", heartbeat: "20ms",
            system: {{ whitewater: {{ snapshot_every: 30 }} }}, network: {{ in_order: {in_order}, reorder: 0.1, duplicate: 0.05 }},
            clients: [{{ count: 2, every: "30ms", timeout: "150ms" }}, {{ count: 1, think: "10ms", node: "n1" }}],
            chaos: [{{ every: {{ exponential: {{ mean: "400ms" }} }}, pick: [{picks}] }}] }}"#
        );
        let scenario = Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
        let mut commits = 0;
        for seed in 1..=40 {
            let verdict = run_plan(scenario.plan(seed), &Settings::default());
            assert!(
                verdict.outcome() == Outcome::Held && verdict.invariant_violations.is_empty(),
                "seed {seed} of {text}"
            );
            commits += verdict.commits;
        }
        assert!(commits > 4_000, "{commits}");
    }
}
