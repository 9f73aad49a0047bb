//! Finds the node whose code has panicked.
//!
//! A panic while a node handles an event is attributed to that node. The simulator also reads
//! replica state in many other places, and tracking each read would slow down every step. So after
//! any other panic, the simulator reads all replicas again and blames the replica that panics
//! again. If no replica does, the bug is in the simulator and the panic is propagated.
//!
//! Only a panic hook sees a panic's source location. To include the location in the failure report,
//! install a hook that calls [`record_panic_location`].

use crate::contract_types::CONTRACT_VIOLATION_PREFIX;
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::SystemConfig;

/// The maximum number of log entries, counted from the end of a replica's log, that are read again
/// to find out whether the replica panics.
const MAX_REREAD_ENTRIES: usize = 1 << 20;

/// The longest panic message that is kept, in characters.
const MAX_MESSAGE_CHARS: usize = 8_000;

thread_local! {
    /// The source location of this thread's last panic, if a hook recorded it.
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records a panic's source location. Call it from a panic hook, which runs on the panicking thread.
pub fn record_panic_location(panic_info: &PanicHookInfo<'_>) {
    PANIC_LOCATION.set(panic_info.location().map(ToString::to_string));
}

/// Configures a system. A panic during configuration is reported as `Unsupported`.
///
/// # Errors
///
/// If the system does not support the configuration, or if it waives a safety property.
pub(crate) fn configure_system<S: System>(config: &SystemConfig) -> Result<S, Unsupported> {
    if let Some(property) = S::waives().iter().find(|property| property.class() == PropertyClass::Outcome) {
        let name = &config.name;
        let reason = "only protocol invariants can be waived; remove it from `System::waives`";
        return Err(Unsupported(format!("{name} waives `{}`: {reason}", property.name())));
    }
    catch_configuration_panic(config, || S::configure(config))
}

/// Calls `configure`, and converts its panic into an error.
pub(crate) fn catch_configuration_panic<S>(
    config: &SystemConfig,
    configure: impl FnOnce() -> Result<S, Unsupported>,
) -> Result<S, Unsupported> {
    catch_unwind(AssertUnwindSafe(configure)).unwrap_or_else(|payload| {
        Err(Unsupported(format!(
            "{}: `System::configure` panicked{}",
            config.name,
            describe_panic(payload.as_ref())
        )))
    })
}

/// The panic payload that an adapter passes to [`std::panic::resume_unwind`] when the external
/// system that it wraps has failed. The violation report shows the text without the adapter's
/// source location.
#[derive(Clone, Debug)]
pub struct ExternalSystemFailure(pub String);

/// Formats a panic's message, preceded by its source location if a panic hook recorded one.
fn describe_panic(payload: &(dyn Any + Send)) -> String {
    let location = PANIC_LOCATION.take().map_or(String::new(), |location| format!(" at {location}"));
    let message = payload
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| payload.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    format!("{location}: {message}")
}

/// Truncates a panic message, and indents every line after the first so that those lines cannot be
/// mistaken for the simulator's own output.
fn truncate_and_indent(message: &str) -> String {
    let end_offset =
        message.char_indices().nth(MAX_MESSAGE_CHARS).map_or(message.len(), |(offset, _)| offset);
    let mut text = String::new();
    for line in message[..end_offset].split_inclusive('\n') {
        if !text.is_empty() && !line.starts_with([' ', '\n']) {
            text.push_str("        ");
        }
        text.push_str(line);
    }
    if end_offset < message.len() {
        format!("{text}… ({} more bytes)", message.len() - end_offset)
    } else {
        text
    }
}

impl<S: System> World<S> {
    /// Converts a node's panic into a violation. A panic that no node caused is propagated.
    #[cold]
    pub(crate) fn panic_to_violation(&mut self, payload: Box<dyn Any + Send>) -> Finding {
        // Describe the panic first, because reading the replicas below may cause another panic.
        let description =
            match (payload.downcast_ref::<ExternalSystemFailure>(), payload.downcast_ref::<String>()) {
                // For an external failure or a contract violation, the source location is in the adapter or
                // the simulator rather than in the buggy code, so omit the location.
                (Some(ExternalSystemFailure(reason)), _) => format!(": {reason}"),
                (_, Some(message)) if message.starts_with(CONTRACT_VIOLATION_PREFIX) => format!(" {message}"),
                _ => format!(" panicked{}", describe_panic(payload.as_ref())),
            };
        let Some(node) = self.panicking_node() else { resume_unwind(payload) };
        // Drop the replica, because reading its state for the run's result could panic again.
        self.replicas[node.slot()] = None;
        let at = self.environment.current_step_of(node);
        let detail = Fact::new(at, format!("{node}{}", truncate_and_indent(&description)));
        Finding { property: Property::Panicked, at, facts: vec![detail] }
    }

    /// Returns the node whose code has just panicked, or `None` if the panic came from the simulator.
    fn panicking_node(&mut self) -> Option<NodeId> {
        if self.is_in_system_code {
            return Some(self.current_node);
        }
        let current_node = self.current_node;
        // The node of the current step is the most likely cause, so it is tried first.
        [current_node].into_iter().chain(self.nodes()).find(|&node| self.panics_when_observed(node))
    }

    fn panics_when_observed(&mut self, node: NodeId) -> bool {
        let node_count = self.plan.nodes;
        let Some(replica) = self.replicas[node.slot()].as_mut() else { return false };
        catch_unwind(AssertUnwindSafe(|| call_all_observe_methods(replica, node_count))).is_err()
    }
}

fn call_all_observe_methods<R: Replica>(replica: &mut R, node_count: u8) {
    let (last_index, (snapshot_index, _)) = (replica.look().last_index, replica.snapshot());
    // Limit the number of entries read, because a buggy replica may report a huge last index.
    let entry_indexes = (snapshot_index.saturating_add(1)..=last_index).rev().take(MAX_REREAD_ENTRIES);
    entry_indexes.for_each(|index| _ = replica.entry(index));
    (0..node_count).for_each(|peer| _ = replica.progress(NodeId(peer)));
    replica.seen();
}
