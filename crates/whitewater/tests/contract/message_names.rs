//! Custom names for message kinds that are not in the Raft paper.

use crate::{MS, RECEIVED_RECORD, SENT_RECORD, ScriptedNode, script_plan, trace_times_ms};
use whitewater_check::observe::{Kind, MessageName};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Interference, MessageFilter};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// Test messages are numbers. Message `FIRST_NAMED_MESSAGE + i` is reported as `MESSAGE_NAMES[i]`.
pub(super) const FIRST_NAMED_MESSAGE: u64 = 4_000_000_000;

/// Custom names of message kinds. `not a name` is deliberately invalid.
pub(super) const MESSAGE_NAMES: [&str; 4] = ["Ping", "Pong", "not a name", "PreVote"];

/// n1 sends the value of the "case" option as a message to n2, at startup and then every 100 ms.
#[inline(never)]
pub(super) fn sends_configured_message(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && matches!(event, None | Some(Event::Timer(_))) {
        effects.send(NodeId(1), &node.script_case);
        effects.set_interval_timer(100 * MS);
    }
}

/// Makes n1 send `message` repeatedly. From 50 ms on, the network drops messages of kind `dropped_kind`.
fn run_sending_message(message: u64, dropped_kind: Option<Kind>) -> Verdict {
    let filter = MessageFilter { kind: dropped_kind, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    let actions = dropped_kind.map(|_| (50, Action::Intercept(filter.into(), Interference::Drop), None));
    let mut plan = script_plan(sends_configured_message, actions.as_slice());
    plan.system.options.insert("case".to_owned(), message);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    Simulation::<crate::ScriptedSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

fn message_kind_named(name: &str) -> Kind {
    Kind::Named(MessageName::new(name).expect("it is a name"))
}

#[test]
fn custom_message_name_appears_in_the_trace_without_changing_the_run_digest() {
    let (named_run, unnamed_run) =
        (run_sending_message(FIRST_NAMED_MESSAGE, None), run_sending_message(0, None));
    assert_eq!(
        trace_times_ms(&named_run, 0, RecordKind::Sent(message_kind_named("Ping"))),
        [0, 100, 200, 300]
    );
    assert_eq!(
        trace_times_ms(&named_run, 1, RecordKind::Received(message_kind_named("Ping"))),
        [10, 110, 210, 310]
    );
    assert_eq!(trace_times_ms(&unnamed_run, 0, SENT_RECORD), [0, 100, 200, 300]);
    assert_eq!(trace_times_ms(&unnamed_run, 1, RECEIVED_RECORD), [10, 110, 210, 310]);
    assert_eq!(named_run.digest, unnamed_run.digest);
}

#[test]
fn drop_fault_selects_messages_by_custom_name() {
    let arrival_times = |dropped_name| {
        trace_times_ms(
            &run_sending_message(FIRST_NAMED_MESSAGE + 1, Some(message_kind_named(dropped_name))),
            1,
            RecordKind::Received(message_kind_named("Pong")),
        )
    };
    assert_eq!(arrival_times("Pong"), [10]);
    assert_eq!(arrival_times("Ping"), [10, 110, 210, 310]);
}

#[test]
fn invalid_message_name_is_reported_as_a_system_panic() {
    let violation = run_sending_message(FIRST_NAMED_MESSAGE + 2, None).violation.unwrap();
    assert_eq!(violation.property, Property::Panicked);
    assert!(violation.facts[0].text.contains("invalid message name `not a name`"), "{violation:?}");
}
