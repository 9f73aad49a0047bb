//! Names of messages that the paper does not have.

use crate::{MS, Probe, RECEIVED, SENT, plan, times};
use whitewater_check::observe::{Kind, MessageName};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Act, Interference, MessagePick};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::Verdict;

/// The first message with a name. The messages after it have the next names.
pub(super) const FIRST: u64 = 4_000_000_000;

/// The third one does not have the form of a name.
pub(super) const NAMES: [&str; 4] = ["Ping", "Pong", "not a name", "PreVote"];

/// n1 sends the message of its case to n2, and another one whenever its interval timer fires.
#[inline(never)]
pub(super) fn sends_the_case(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 == 0 && matches!(event, None | Some(Event::Timer(_))) {
        effects.send(NodeId(1), &probe.case);
        effects.set_interval_timer(100 * MS);
    }
}

/// Sends a message again and again, while every message of the kind `dropped` is dropped from 50 ms on.
fn run(message: u64, dropped: Option<Kind>) -> Verdict {
    let pick = MessagePick { kind: dropped, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let acts = dropped.map(|_| (50, Act::Intercept(pick, Interference::Drop), None));
    let mut plan = plan(sends_the_case, acts.as_slice());
    plan.system.options.insert("case".to_owned(), message);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<crate::Probing>::new().run(plan, &settings).expect("a probe has what is asked for")
}

fn kind(name: &str) -> Kind {
    Kind::Named(MessageName::new(name).expect("it is a name"))
}

#[test]
fn the_trace_names_the_message_and_the_run_is_the_same() {
    let (named, nameless) = (run(FIRST, None), run(0, None));
    assert_eq!(times(&named, 0, What::Sent(kind("Ping"))), [0, 100, 200, 300]);
    assert_eq!(times(&named, 1, What::Received(kind("Ping"))), [10, 110, 210, 310]);
    assert_eq!(times(&nameless, 0, SENT), [0, 100, 200, 300]);
    assert_eq!(times(&nameless, 1, RECEIVED), [10, 110, 210, 310]);
    assert_eq!(named.digest, nameless.digest);
}

#[test]
fn an_act_picks_messages_by_name() {
    let arrived = |dropped| times(&run(FIRST + 1, Some(kind(dropped))), 1, What::Received(kind("Pong")));
    assert_eq!(arrived("Pong"), [10]);
    assert_eq!(arrived("Ping"), [10, 110, 210, 310]);
}

#[test]
fn a_text_that_is_not_a_name_is_a_panic_of_the_system() {
    let violation = run(FIRST + 2, None).violation.unwrap();
    assert_eq!(violation.property, Property::Panicked);
    assert!(violation.facts[0].text.contains("invalid message name `not a name`"), "{violation:?}");
}
