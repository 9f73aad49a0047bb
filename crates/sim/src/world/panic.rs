//! Finds the node whose code has panicked.
//!
//! A panic while a system handles an event belongs to the node that handles it. The world also reads replicas in many
//! other places, and to note each of these reads would slow down every step. So after any other panic the world reads
//! all replicas once more, and a replica that panics again is at fault. If there is none, the mistake is in the
//! simulator, and the panic continues.
//!
//! Only a panic hook learns where a panic happened. A hook that calls [`note_place`] adds that place to the finding.

use crate::contract_types::BREACH;
use crate::replica::{Replica, System, Unsupported};
use crate::world::World;
use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::{Class, Property};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::SystemConfig;

/// How many entries of a log are read again at most, counted from its end.
const MOST_READ: usize = 1 << 20;

/// The longest panic message that is kept, in characters.
const MAX_MESSAGE: usize = 8_000;

thread_local! {
    /// Where the last panic of this thread happened, if a hook has noted it.
    static PLACE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Notes where a panic happened. Call it from a panic hook, which runs in the thread that panics.
pub fn note_place(panic: &PanicHookInfo<'_>) {
    PLACE.set(panic.location().map(ToString::to_string));
}

/// Configures a system. If the system panics, that counts as a refusal.
///
/// # Errors
///
/// If the system does not have what the choice asks for, or if it waives an outcome property.
pub(crate) fn configured<S: System>(choice: &SystemConfig) -> Result<S, Unsupported> {
    if let Some(outcome) = S::waives().iter().find(|property| property.class() == Class::Outcome) {
        let name = &choice.name;
        let why = "only protocol invariants can be waived; remove it from `System::waives`";
        return Err(Unsupported(format!("{name} waives `{}`: {why}", outcome.name())));
    }
    catch_unwind(AssertUnwindSafe(|| S::configure(choice))).unwrap_or_else(|panic| {
        Err(Unsupported(format!("{}: `System::configure` panicked{}", choice.name, told(panic.as_ref()))))
    })
}

/// What a panic holds that an adapter raises with [`std::panic::resume_unwind`], because the system that it connects did not do
/// its part. The finding has this text, and no place in the code of the adapter.
#[derive(Clone, Debug)]
pub struct Blame(pub String);

/// Where the last panic of this thread happened, if a hook has noted it, and its message.
fn told(panic: &(dyn Any + Send)) -> String {
    let place = PLACE.take().map_or(String::new(), |place| format!(" at {place}"));
    let message = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    format!("{place}: {message}")
}

/// Truncates a panic message and indents its later lines, so that they cannot be mistaken for results.
fn excerpt(message: &str) -> String {
    let end = message.char_indices().nth(MAX_MESSAGE).map_or(message.len(), |(end, _)| end);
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
    /// Returns the finding that a node has panicked. A panic that no node has caused continues.
    #[cold]
    pub(crate) fn panicked(&mut self, panic: Box<dyn Any + Send>) -> Finding {
        // The text is made first, because reading the replicas may cause another panic.
        let told = match (panic.downcast_ref::<Blame>(), panic.downcast_ref::<String>()) {
            (Some(Blame(why)), _) => format!(": {why}"),
            (_, Some(breach)) if breach.starts_with(BREACH) => format!(" {breach}"),
            _ => format!(" panicked{}", told(panic.as_ref())),
        };
        let Some(node) = self.culprit() else { resume_unwind(panic) };
        // The replica is removed, because reading it for the verdict could panic again.
        self.replicas[node.slot()] = None;
        let at = self.environment.at(node);
        let fact = Fact::new(at, format!("{node}{}", excerpt(&told)));
        Finding { property: Property::Panicked, at, facts: vec![fact] }
    }

    /// The node whose code has just panicked, if it was the code of a node.
    fn culprit(&mut self) -> Option<NodeId> {
        if self.in_system {
            return Some(self.acting);
        }
        let acting = self.acting;
        [acting].into_iter().chain(self.nodes()).find(|&node| self.panics_when_looked_at(node))
    }

    fn panics_when_looked_at(&mut self, node: NodeId) -> bool {
        let nodes = self.plan.nodes;
        let Some(replica) = self.replicas[node.slot()].as_mut() else { return false };
        catch_unwind(AssertUnwindSafe(|| look_at_all_of(replica, nodes))).is_err()
    }
}

fn look_at_all_of<R: Replica>(replica: &mut R, nodes: u8) {
    let (last, (covered, _)) = (replica.look().last_index, replica.snapshot());
    let entries = (covered.saturating_add(1)..=last).rev().take(MOST_READ);
    entries.for_each(|index| _ = replica.entry(index));
    (0..nodes).for_each(|peer| _ = replica.progress(NodeId(peer)));
    replica.seen();
}
