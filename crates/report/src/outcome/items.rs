//! The items of a result: one for each thing that the user asked for.
//!
//! The exit code is the worst status in this list, and every format shows the list. Nothing else decides a result.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::status::Status;
use serde::Serialize;
use whitewater_components::ComponentKind;

/// What the user asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ItemKind {
    Scenario,
    Variant,
    Expectation,
    /// An entry of a timeline, or a chaos rule.
    Fault,
    Regression,
    /// A capsule that an earlier `fuzz` left in the report folder.
    SavedFailure,
    BaselineMeasure,
    KnownFailure,
    /// An optional feature of Raft that the system declares.
    Feature,
    /// That the command finishes its runs, and that they show something.
    Command,
}

/// The result of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ItemVerdict {
    Passed,
    Failed,
    Undecided,
    /// The user's own waiver, `skip`, known failure or choice of seeds leaves it out.
    SetAside,
}

/// The part of a report to which an item belongs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ItemPlace {
    /// The scenario at this position in the record.
    Scenario(usize),
    Component(ComponentKind),
    Command,
}

/// One thing that the user asked for, with its result.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    pub(crate) kind: ItemKind,
    pub(crate) place: ItemPlace,
    /// Names it without further context, and does not depend on the seeds or the verdict.
    pub(crate) name: String,
    pub(crate) verdict: ItemVerdict,
    /// `Passed` exactly if the item is passed or set aside.
    pub(crate) status: Status,
    /// The evidence, or the reason for the verdict.
    pub(crate) message: String,
    /// What to show as errors. Empty if another item's problems explain the verdict, as a scenario's failure does for the
    /// expectation that it has missed.
    pub(crate) problems: Vec<FailureItem>,
}

/// An item whose verdict is still open.
pub(crate) struct Request {
    kind: ItemKind,
    place: ItemPlace,
    name: String,
}

impl ItemKind {
    pub(crate) fn named(self, name: impl Into<String>) -> Request {
        Request { kind: self, place: ItemPlace::Command, name: name.into() }
    }
}

impl Request {
    pub(crate) fn at(self, place: ItemPlace) -> Self {
        Self { place, ..self }
    }

    pub(crate) fn passed(self, evidence: impl Into<String>) -> Item {
        self.decide(ItemVerdict::Passed, Status::Passed, evidence.into())
    }

    pub(crate) fn set_aside(self, reason: impl Into<String>) -> Item {
        self.decide(ItemVerdict::SetAside, Status::Passed, reason.into())
    }

    /// `reason` ends with the edit that settles the item, unless `command` does that.
    pub(crate) fn undecided(self, reason: impl Into<String>, command: Option<String>) -> Item {
        let problem = FailureItem::new(Status::Incomplete, self.name.clone(), reason.into());
        self.with_problem(FailureItem { replay_command: command, ..problem })
    }

    /// A failed or undecided item, according to the problem's status.
    pub(crate) fn with_problem(self, problem: FailureItem) -> Item {
        let item = self.with_status(problem.status, problem.details.join("; "));
        Item { problems: vec![problem], ..item }
    }

    /// A failed or undecided item without problems of its own.
    pub(crate) fn with_status(self, status: Status, message: impl Into<String>) -> Item {
        let verdict = match status {
            Status::Passed => unreachable!("`{}` has no problem", self.name),
            Status::NothingRan | Status::Incomplete | Status::Interrupted => ItemVerdict::Undecided,
            Status::Unmet | Status::Violated | Status::Nondeterministic => ItemVerdict::Failed,
        };
        self.decide(verdict, status, message.into())
    }

    fn decide(self, verdict: ItemVerdict, status: Status, message: String) -> Item {
        let Self { kind, place, name } = self;
        Item { kind, place, name, verdict, status, message, problems: Vec::new() }
    }
}

/// An element of the JSON field `result.items`.
#[derive(Debug, Serialize)]
pub(crate) struct ItemJson {
    kind: ItemKind,
    name: String,
    verdict: ItemVerdict,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
}

impl From<Item> for ItemJson {
    fn from(Item { kind, name, verdict, message, problems, .. }: Item) -> Self {
        // The document must not depend on the report folder, and a scenario lists its failures elsewhere in it.
        let is_portable = |problem: &FailureItem| {
            problem.capsule_path.is_none() && !matches!(kind, ItemKind::Scenario | ItemKind::Variant)
        };
        let command = problems.into_iter().find(is_portable).and_then(|problem| problem.replay_command);
        Self { kind, name, verdict, message, command }
    }
}
