//! Tests that the smallest default budget, that of a program, brings every feature to a node in every situation.

use crate::suite::{SUITE_SCENARIOS, adapted_text};
use std::collections::BTreeSet;
use whitewater_campaign::recording::{Recording, record};
use whitewater_check::observe::Role;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_systems::SYSTEMS;

const BUDGET: u64 = 900_000;
const MIN_RUNS_PER_PAIR: usize = 3;
const SITUATIONS: [&str; 7] =
    ["leader", "lone voter", "learner", "leaving", "joint", "compacted", "restarted"];
const FEATURES: [&str; 9] =
    ["RequestVote", "PreVote", "InstallSnapshot", "read", "write", "transfer", "change", "snapshot", "crash"];

/// Only another leader sends a snapshot, and a lone voter has no rival.
const UNREACHABLE: [(&str, &str); 1] = [("InstallSnapshot", "lone voter")];

fn feature(record: &Record, is_read: impl Fn() -> bool) -> Option<&'static str> {
    Some(match (AdminEvent::from_record(record), record.what) {
        (Some(AdminEvent::TransferAsked), _) => "transfer",
        (Some(AdminEvent::ChangeAsked), _) => "change",
        (Some(AdminEvent::SnapshotAsked), _) => "snapshot",
        (_, RecordKind::Requested) => {
            if is_read() {
                "read"
            } else {
                "write"
            }
        }
        (_, RecordKind::Crashed) => "crash",
        (_, RecordKind::Received(kind)) => FEATURES.into_iter().find(|name| *name == kind.standard_name())?,
        _ => return None,
    })
}

fn situations(recording: &Recording, pos: usize, record: &Record) -> impl Iterator<Item = &'static str> {
    let (state, node) = (recording.state(record.node, recording.frame_before(pos)), record.node.bit());
    let members = state.members;
    let applies = [
        state.role == Role::Leader,
        members.voters | members.outgoing == node,
        members.learners & node != 0,
        state.last_index > 0 && (members.voters | members.learners) & node == 0,
        members.is_joint(),
        state.covered > 0 && state.covered == state.last_index,
        state.life > 1 && state.commit_index <= state.covered && state.covered < state.last_index,
    ];
    SITUATIONS.into_iter().zip(applies).filter_map(|(name, applies)| applies.then_some(name))
}

#[test]
#[ignore = "slow"]
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the table")]
#[expect(clippy::disallowed_methods, reason = "it counts events, and needs no verdict")]
fn default_profile_reaches_every_feature_in_every_situation() {
    let total_shares: u64 = SUITE_SCENARIOS.iter().map(|entry| entry.budget_share(EXTERNAL_SYSTEM)).sum();
    let (mut runner, mut reached) = ((SYSTEMS[0].runner)(), BTreeSet::new());
    for entry in SUITE_SCENARIOS {
        let Some(Ok(text)) = adapted_text(&entry.qualified_name(), &SYSTEMS[0], true) else { continue };
        let scenario = Scenario::parse("suite", &text).unwrap();
        for seed in 1..=BUDGET / total_shares * entry.budget_share(EXTERNAL_SYSTEM)
            / entry.estimated_steps(EXTERNAL_SYSTEM)
        {
            let settings = Settings { history: true, ..Settings::default() };
            let (verdict, recording) = record(runner.as_mut(), scenario.plan(seed), &settings).unwrap();
            let history = verdict.history.unwrap();
            for (pos, record) in verdict.trace.iter().enumerate() {
                let is_read = || {
                    history
                        .operations()
                        .any(|call| call.operation.is_read() && record.event().concerns_command(call.command))
                };
                let Some(feature) = feature(record, is_read) else { continue };
                reached.extend(
                    situations(&recording, pos, record)
                        .map(|situation| ((feature, situation), entry.name(), seed)),
                );
            }
        }
    }
    let runs = |pair| reached.iter().filter(|run| run.0 == pair).count();
    println!("{:16}{}", "", SITUATIONS.map(|situation| format!("{situation:>11}")).concat());
    for feature in FEATURES {
        println!(
            "{feature:16}{}",
            SITUATIONS.map(|situation| format!("{:11}", runs((feature, situation)))).concat()
        );
    }
    let pairs = FEATURES.into_iter().flat_map(|feature| SITUATIONS.map(|situation| (feature, situation)));
    assert_eq!(
        Vec::from_iter(pairs.filter(|pair| runs(*pair) < MIN_RUNS_PER_PAIR && !UNREACHABLE.contains(pair))),
        []
    );
}
