//! Collects the failures of a finished run, and removes those that are waived or known.
//!
//! The checkers do this for protocol invariants. This module does it for what ends a run.

use crate::plan::{Expect, Plan};
use crate::replica::System;
use crate::verdict::{Measured, NEVER, SETTLES, VIOLATES};
use crate::world::World;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};

/// The failures that count against a run.
pub(crate) struct Failures {
    pub(crate) violation: Option<Finding>,
    pub(crate) stalled: Option<Finding>,
    pub(crate) expected: Vec<Measured>,
    /// The causes of all failures, including the known ones.
    pub(crate) causes: Vec<Cause>,
}

/// Returns true if the plan is meant to show a violation. Known failures do not apply to it.
pub(crate) fn expects_violation(plan: &Plan) -> bool {
    plan.expect.iter().any(|expect| matches!(expect, Expect::Violates(_)))
}

impl<S: System> World<S> {
    /// `has_ended` is false if the run was cut off at a limit.
    pub(crate) fn failures(
        &self,
        panicked: Option<Finding>,
        has_ended: bool,
        exemptions: &Exemptions,
    ) -> Failures {
        let findings = self.environment.checks.findings();
        let mut causes: Vec<Cause> = findings.causes().cloned().collect();
        let is_safety_known =
            causes.iter().any(|cause| cause.property().class() == Class::Outcome && exemptions.knows(cause));
        let mut is_new = |cause: Cause| {
            let is_new = !exemptions.knows(&cause);
            causes.push(cause);
            is_new
        };
        let safety = findings.outcome().filter(|one| one.property != Property::Panicked && !is_safety_known);
        let violation = panicked.filter(|panic| is_new(panic_cause(panic))).or_else(|| safety.cloned());
        let stall = self.stalled().filter(|_| !exemptions.waives(Property::Progress));
        let is_cut_short = findings.outcome().is_some() || stall.is_some();
        let stalled = stall.filter(|_| is_new(self.progress_cause(self.obstacle_name())));
        let mut expected = self.measure(has_ended);
        expected.retain(|one| one.what != SETTLES || stalled.is_some());
        for one in expected.iter_mut().filter(|one| !one.over_seeds) {
            if let Some(property) = one.what.strip_prefix(VIOLATES) {
                if property
                    .parse()
                    .is_ok_and(|property| exemptions.waives(property) && !S::waives().contains(&property))
                {
                    (one.held, one.measured) = (false, "it is waived".to_owned());
                }
            } else if !one.held {
                // A run that was cut short had no chance to meet its expectations, but `never` still applies.
                one.held = match is_cut_short && !one.what.starts_with(NEVER) {
                    true => violation.is_none() && stalled.is_none(),
                    false => !is_new(self.progress_cause(&format!("unmet `{}`", one.what))),
                };
                one.measured += if one.held { " (known failure)" } else { "" };
            }
        }
        if expects_violation(&self.plan) {
            causes.clear();
        }
        causes.sort();
        causes.dedup();
        Failures { violation, stalled, expected, causes }
    }

    /// Stalls look alike whatever the bug, so their cause includes the scenario.
    fn progress_cause(&self, what: &str) -> Cause {
        Cause::new(Property::Progress, &format!("{what} in {}", self.plan.name))
    }

    fn obstacle_name(&self) -> &'static str {
        if let Some(title) = self.failed_probe() {
            return title;
        }
        match self.leader() {
            _ if self.healthy() & !self.live() != 0 => "node halted",
            None => "no leader",
            Some(_) if !self.is_probe_answered() => "requests do not complete",
            Some(leader) if self.lagging(leader) != 0 => "node does not catch up",
            Some(_) => "nodes are never idle",
        }
    }
}

fn panic_cause(panic: &Finding) -> Cause {
    let text = panic.facts.first().map_or("", |fact| &fact.text);
    let message = text.split_once(' ').map_or(text, |(_node, message)| message);
    // The second line is the innermost frame of a traceback. Quoted protocol lines differ from run to run.
    let lines = message.lines().enumerate().filter(|(number, line)| *number == 0 || !line.contains("{\""));
    Cause::of_panic(&lines.take(2).map(|(_, line)| line).collect::<Vec<_>>().join(" "))
}
