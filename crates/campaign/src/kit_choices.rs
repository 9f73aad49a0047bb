//! The choices that a kit draws in place of a real library. Each is an option of the kit's program, and is on unless it is 0.

use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};

/// An option of a kit.
#[derive(Clone, Copy, Debug)]
pub struct KitChoice {
    /// The name of the option.
    pub name: &'static str,
    /// What happens while it is on. `None` if shrinking leaves it on, because it draws nothing.
    pub effect: Option<&'static str>,
}

const fn drawn(name: &'static str, effect: &'static str) -> KitChoice {
    KitChoice { name, effect: Some(effect) }
}

/// The choices of all kits.
pub const KIT_CHOICES: [KitChoice; 9] = [
    drawn("batched_arrivals", "two messages arrive together, and on a stream in one read"),
    drawn("early_failures", "a call or a connection to an unreachable node fails soon"),
    drawn("eof_at_exit", "a connection to a crashed node ends with EOF, not with a reset"),
    drawn("late_goroutines", "other events overtake a goroutine that starts, or is about to lock"),
    drawn("late_threads", "other events overtake a call of to_thread or an executor"),
    drawn("slow_service", "the service pauses before it reads the next applied entry"),
    drawn("split_writes", "a write to a stream arrives in two reads"),
    KitChoice { name: "forced_timeouts", effect: None },
    KitChoice { name: "handshakes", effect: None },
];

/// Returns the plan with these options set to `value`.
#[must_use]
pub fn with_options<'a>(plan: &Plan, names: impl IntoIterator<Item = &'a str>, value: u64) -> Plan {
    let mut plan = plan.clone();
    plan.system.options.extend(names.into_iter().map(|name| (name.to_owned(), value)));
    plan
}

/// Describes the choices that the plan turns on by name, as shrinking does with those that the failure needs.
pub(crate) fn describe_named_choices(plan: &Plan) -> Vec<String> {
    let is_named = |choice: &&KitChoice| {
        plan.system.name == EXTERNAL_SYSTEM
            && plan.system.options.get(choice.name).is_some_and(|value| *value > 0)
    };
    let describe = |choice: &KitChoice| Some(format!("the kit's choice {}: {}", choice.name, choice.effect?));
    KIT_CHOICES.iter().filter(is_named).filter_map(describe).collect()
}
