//! Finds the node whose code has panicked.
//!
//! A panic while a system handles an event is attributed to that node. The simulator also reads
//! replicas in many other places, and tracking each read would slow down every step. So after any
//! other panic it reads all replicas again, and blames the one that panics again. If none does, the
//! bug is in the simulator and the panic is propagated.
//!
//! Only a panic hook sees a panic's location. A hook that calls [`record_panic_location`] adds it to the report.

use crate::contract_types::CONTRACT_VIOLATION_PREFIX;
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Class, Property};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::SystemConfig;

#[doc(hidden)]
pub use crate::compat::panic::*;

/// The maximum number of log entries to read again, counted from the end of the log.
const MAX_REREAD_ENTRIES: usize = 1 << 20;

/// The longest panic message that is kept, in characters.
const MAX_MESSAGE_CHARS: usize = 8_000;

thread_local! {
    /// The source location of this thread's last panic, if a hook recorded it.
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records a panic's source location. Call it from a panic hook, which runs on the panicking thread.
pub fn record_panic_location(panic: &PanicHookInfo<'_>) {
    PANIC_LOCATION.set(panic.location().map(ToString::to_string));
}

/// Configures a system. A panic during configuration is reported as `Unsupported`.
///
/// # Errors
///
/// If the system does not support the configuration, or if it waives a safety property.
pub(crate) fn configure_system<S: System>(config: &SystemConfig) -> Result<S, Unsupported> {
    if let Some(property) = S::waives().iter().find(|property| property.class() == Class::Outcome) {
        let name = &config.name;
        let reason = "only protocol invariants can be waived; remove it from `System::waives`";
        return Err(Unsupported(format!("{name} waives `{}`: {reason}", property.name())));
    }
    catch_unwind(AssertUnwindSafe(|| S::configure(config))).unwrap_or_else(|panic| {
        Err(Unsupported(format!(
            "{}: `System::configure` panicked{}",
            config.name,
            describe_panic(panic.as_ref())
        )))
    })
}

/// The payload that an adapter passes to [`std::panic::resume_unwind`] when the external system it
/// wraps has failed. The violation shows this text, and no source location in the adapter.
#[derive(Clone, Debug)]
pub struct Blame(pub String);

/// Formats a panic's location, if a hook recorded it, and its message.
fn describe_panic(panic: &(dyn Any + Send)) -> String {
    let location = PANIC_LOCATION.take().map_or(String::new(), |location| format!(" at {location}"));
    let message = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    format!("{location}: {message}")
}

/// Truncates a panic message and indents its later lines, so that they cannot be mistaken for results.
fn excerpt(message: &str) -> String {
    let end = message.char_indices().nth(MAX_MESSAGE_CHARS).map_or(message.len(), |(end, _)| end);
    let mut text = String::new();
    for line in message[..end].split_inclusive('\n') {
        if !text.is_empty() && !line.starts_with([' ', '\n']) {
            text.push_str("        ");
        }
        text.push_str(line);
    }
    if end < message.len() { format!("{text}… ({} more bytes)", message.len() - end) } else { text }
}

impl<S: System> World<S> {
    /// Converts a node's panic into a violation. A panic that no node caused is propagated.
    #[cold]
    pub(crate) fn panic_finding(&mut self, panic: Box<dyn Any + Send>) -> Finding {
        // The text is made first, because reading the replicas may cause another panic.
        let description = match (panic.downcast_ref::<Blame>(), panic.downcast_ref::<String>()) {
            // The source location of these two would point at the adapter or the simulator, so omit it.
            (Some(Blame(reason)), _) => format!(": {reason}"),
            (_, Some(message)) if message.starts_with(CONTRACT_VIOLATION_PREFIX) => format!(" {message}"),
            _ => format!(" panicked{}", describe_panic(panic.as_ref())),
        };
        let Some(node) = self.panicking_node() else { resume_unwind(panic) };
        // The replica is removed, because reading it for the verdict could panic again.
        self.replicas[node.slot()] = None;
        let at = self.environment.at(node);
        let fact = Fact::new(at, format!("{node}{}", excerpt(&description)));
        Finding { property: Property::Panicked, at, facts: vec![fact] }
    }

    /// The node whose code has just panicked, if it was the code of a node.
    fn panicking_node(&mut self) -> Option<NodeId> {
        if self.in_system {
            return Some(self.current_node);
        }
        let current = self.current_node;
        // The node of the current step is the most likely cause, so it is tried first.
        [current].into_iter().chain(self.nodes()).find(|&node| self.panics_when_observed(node))
    }

    fn panics_when_observed(&mut self, node: NodeId) -> bool {
        let nodes = self.plan.nodes;
        let Some(replica) = self.replicas[node.slot()].as_mut() else { return false };
        catch_unwind(AssertUnwindSafe(|| observe_everything(replica, nodes))).is_err()
    }
}

fn observe_everything<R: Replica>(replica: &mut R, nodes: u8) {
    let (last, (snapshot_index, _)) = (replica.look().last_index, replica.snapshot());
    // Limited, because a buggy replica may report an arbitrarily large last index.
    let entries = (snapshot_index.saturating_add(1)..=last).rev().take(MAX_REREAD_ENTRIES);
    entries.for_each(|index| _ = replica.entry(index));
    (0..nodes).for_each(|peer| _ = replica.progress(NodeId(peer)));
    replica.seen();
}
