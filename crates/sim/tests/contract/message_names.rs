//! Custom names for message kinds that are not in the Raft paper.

use crate::{MS, Probe, RECEIVED, SENT, plan, times};
use whitewater_check::observe::{Kind, MessageName};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Interference, MessageFilter};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

/// The first message value that has a name. Later values take the following entries of `NAMES`.
pub(super) const FIRST_NAMED: u64 = 4_000_000_000;

/// The message names. The third is deliberately invalid.
pub(super) const NAMES: [&str; 4] = ["Ping", "Pong", "not a name", "PreVote"];

/// n1 sends its case number as a message to n2, at startup and then every 100 ms.
#[inline(never)]
pub(super) fn sends_case_number(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 == 0 && matches!(event, None | Some(Event::Timer(_))) {
        effects.send(NodeId(1), &probe.case);
        effects.set_interval_timer(100 * MS);
    }
}

/// Sends a message repeatedly, dropping all messages of kind `dropped` from 50 ms on.
fn run(message: u64, dropped: Option<Kind>) -> Verdict {
    let filter = MessageFilter { kind: dropped, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let actions = dropped.map(|_| (50, Action::Intercept(filter, Interference::Drop), None));
    let mut plan = plan(sends_case_number, actions.as_slice());
    plan.system.options.insert("case".to_owned(), message);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<crate::ProbeSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

fn named_kind(name: &str) -> Kind {
    Kind::Named(MessageName::new(name).expect("it is a name"))
}

#[test]
fn message_name_appears_in_the_trace_but_not_in_the_digest() {
    let (named, unnamed) = (run(FIRST_NAMED, None), run(0, None));
    assert_eq!(times(&named, 0, RecordKind::Sent(named_kind("Ping"))), [0, 100, 200, 300]);
    assert_eq!(times(&named, 1, RecordKind::Received(named_kind("Ping"))), [10, 110, 210, 310]);
    assert_eq!(times(&unnamed, 0, SENT), [0, 100, 200, 300]);
    assert_eq!(times(&unnamed, 1, RECEIVED), [10, 110, 210, 310]);
    assert_eq!(named.digest, unnamed.digest);
}

#[test]
fn intercept_selects_messages_by_name() {
    let arrival_times = |dropped| {
        times(&run(FIRST_NAMED + 1, Some(named_kind(dropped))), 1, RecordKind::Received(named_kind("Pong")))
    };
    assert_eq!(arrival_times("Pong"), [10]);
    assert_eq!(arrival_times("Ping"), [10, 110, 210, 310]);
}

#[test]
fn invalid_message_name_is_reported_as_a_system_panic() {
    let violation = run(FIRST_NAMED + 2, None).violation.unwrap();
    assert_eq!(violation.property, Property::Panicked);
    assert!(violation.facts[0].text.contains("invalid message name `not a name`"), "{violation:?}");
}
