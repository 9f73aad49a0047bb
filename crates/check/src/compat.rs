//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::checks::Checks;
use crate::checks::ReportedTransferOutcome;
use crate::checks::StateMachineState;
use crate::exemptions::Cause;
use crate::exemptions::Exemptions;
use crate::finding::Finding;
use crate::finding::Findings;
use crate::finding::InvariantViolation;
use crate::history::OperationRecord;
use crate::linearize::HistoryVerdict;
use crate::markers::Marker;
use crate::markers::Markers;
use crate::membership::Membership;
use crate::observe::Kind;
use crate::observe::MessageInfo;
use crate::observe::MessageName;
use crate::observe::Observation;
use crate::observe::Observe;
use crate::operation::Operation;
use crate::operation::Value;
use crate::property::Property;
use crate::statement::Changed;
use crate::statement::Evidence;
use crate::statement::Statement;
use crate::types::At;
use crate::types::Command;
use crate::types::Entry;
use crate::types::Index;
use crate::types::Nanos;
use crate::types::NodeId;
use crate::types::Term;
use std::ops::RangeInclusive;

pub(crate) mod types {
    #[doc(hidden)]
    pub use crate::types::StateMachineState as State;
}

pub(crate) mod property {
    #[doc(hidden)]
    pub use crate::property::PropertyClass as Class;
}

pub(crate) mod linearize_imported {
    #[doc(hidden)]
    pub use crate::linearize::imported::{
        BudgetExhausted as Undecided, RegisterAction as Action, RegisterValue as Text, TimedOp as Op,
        find_violation as violation, find_violation_in_calls as arithmetic_violation,
    };
}

pub(crate) mod exemptions {
    #[doc(hidden)]
    pub use crate::exemptions::ExemptionSource as Source;
}

pub(crate) mod checks {
    #[doc(hidden)]
    pub use crate::checks::{ReportedTransferOutcome as TransferClaim, StateMachineState as State};
}

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::linearize as judge;
}

pub(crate) mod finding {
    #[doc(hidden)]
    pub use crate::finding::InvariantViolation as Early;
}

pub(crate) mod history {
    #[doc(hidden)]
    pub use crate::history::{OperationRecord as Recorded, Response as Answer};
}

pub(crate) mod linearize {
    #[doc(hidden)]
    pub use crate::linearize::minimal_contradiction as contradiction;
    #[doc(hidden)]
    pub use crate::linearize::{HistoryVerdict as Judgement, check_history as judge};
}

pub(crate) mod operation {
    #[doc(hidden)]
    pub use crate::operation::DisplayValue as Shown;
    #[doc(hidden)]
    pub use crate::operation::OperationOutcome as Applied;
}

#[doc(hidden)]
impl Cause {
    pub fn of_panic(message: &str) -> Self {
        Self::from_panic(message)
    }
}

#[doc(hidden)]
impl Checks {
    pub fn answered(&mut self, at: At, command: Command, result: Value, read_index: Option<Index>) {
        self.on_response(at, command, result, read_index)
    }

    pub fn applied(
        &mut self,
        at: At,
        index: Index,
        command: Option<Command>,
        result: Value,
        state_hash: u64,
    ) {
        self.on_apply(at, index, command, result, state_hash)
    }

    pub fn applied_again(&mut self, at: At, indexes: RangeInclusive<Index>) {
        self.on_reapply(at, indexes)
    }

    pub fn change_acknowledged(&mut self, at: At, members: Membership) {
        self.on_membership_ack(at, members)
    }

    pub fn change_requested(&mut self, at: At, members: Membership) {
        self.on_membership_request(at, members)
    }

    pub fn changed_in_pre_vote(&mut self, node: NodeId, side_effect: Changed) {
        self.on_pre_vote_side_effect(node, side_effect)
    }

    pub fn crashed(&mut self, at: At) {
        self.on_crash(at)
    }

    pub fn delivered(&mut self, at: At, from: NodeId, send_step: u32, info: &MessageInfo) {
        self.on_deliver(at, from, send_step, info)
    }

    pub fn durable(
        &mut self,
        at: At,
        hard_state: Option<(Term, Option<NodeId>)>,
        log_suffix: Option<(Index, &[Entry])>,
    ) {
        self.on_durable(at, hard_state, log_suffix)
    }

    pub fn durable_snapshot(
        &mut self,
        at: At,
        (index, term): (Index, Term),
        written_suffix: Option<(Index, &[Entry])>,
        entries_after_snapshot: &[Entry],
    ) {
        self.on_durable_snapshot(at, (index, term), written_suffix, entries_after_snapshot)
    }

    pub fn exempt(&mut self, exemptions: &Exemptions) {
        self.apply_exemptions(exemptions)
    }

    pub fn handles_pre_vote(&self, node: NodeId) -> bool {
        self.may_be_handling_pre_vote(node)
    }

    pub fn invoked(&mut self, at: At, command: Command, operation: Operation) {
        self.on_invoke(at, command, operation)
    }

    pub fn observed(&self, property: Property) -> bool {
        self.was_checked(property)
    }

    pub fn received(&mut self, at: At, from_index: NodeId, info: &MessageInfo) {
        self.on_receive(at, from_index, info)
    }

    pub fn replaced(&mut self, node: NodeId) {
        self.on_node_replaced(node)
    }

    pub fn restored(&mut self, at: At, index: Index, state: StateMachineState) {
        self.on_snapshot_restore(at, index, state)
    }

    pub fn sent(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        self.on_send(at, to, info)
    }

    pub fn served_read(&mut self, at: At, command: Command, system_has_leases: bool) {
        self.on_read_served(at, command, system_has_leases)
    }

    pub fn serves_reads(&mut self, node: NodeId, has_lease: bool) {
        self.enable_read_checks(node, has_lease)
    }

    pub fn started(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        self.on_start(at, replica)
    }

    pub fn stepped(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        self.on_step(at, replica)
    }

    pub fn stored_chunk(&mut self, at: At, index: Index, chunk_number: u32, chunk_count: u32) {
        self.on_snapshot_chunk(at, index, chunk_number, chunk_count)
    }

    pub fn syncs_in_background(&mut self, node: NodeId) {
        self.on_background_sync(node)
    }

    pub fn transfer_ended(&mut self, at: At, target: NodeId, outcome: ReportedTransferOutcome) {
        self.on_transfer_end(at, target, outcome)
    }

    pub fn transfer_requested(&mut self, at: At, target: NodeId) {
        self.on_transfer_request(at, target)
    }

    pub fn wiped(&mut self, at: At) {
        self.on_wipe(at)
    }

    pub fn wrote_snapshot(&mut self, at: At, index: Index, state: StateMachineState) {
        self.on_snapshot_write(at, index, state)
    }

    pub fn wrote_snapshot_members(&mut self, at: At, index: Index, members: Membership) {
        self.on_snapshot_config(at, index, members)
    }

    pub fn begin_with(&mut self, members: Membership) {
        self.set_initial_members(members)
    }

    pub fn election_timer_ran_out(&mut self, node: NodeId) {
        self.on_election_timeout(node)
    }

    pub fn followed(&self, node: NodeId) -> Index {
        self.tracked_last_index(node)
    }

    pub fn hears_leaders_for(&mut self, node: NodeId, time: Nanos) {
        self.set_min_election_timeout(node, time)
    }

    pub fn judge(&self, budget: u64) -> HistoryVerdict {
        self.check_history(budget)
    }

    pub fn judged(&mut self, property: Property) {
        self.mark_checked(property)
    }

    pub fn stays_with_leaders(&mut self, node: NodeId, survives_restart: bool) {
        self.enable_leader_stickiness(node, survives_restart)
    }
}

#[doc(hidden)]
impl Exemptions {
    pub fn strict(&self) -> Self {
        self.without_known_failures()
    }

    pub fn waived(&self) -> impl Iterator<Item = Property> {
        self.waived_properties()
    }

    pub fn knows(&self, cause: &Cause) -> bool {
        self.is_known(cause)
    }

    pub fn with(&self, other: &Self) -> Self {
        self.union(other)
    }
}

#[doc(hidden)]
impl Marker {
    pub fn about(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl Membership {
    pub fn of_first(voter_count: u32) -> Self {
        Self::with_first_voters(voter_count)
    }

    pub fn everybody(self) -> u64 {
        self.all_nodes()
    }

    pub fn of(command: Command) -> Option<Self> {
        Self::from_command(command)
    }

    pub fn of_bytes(bytes: &[u8]) -> Option<Self> {
        Self::from_bytes(bytes)
    }

    pub fn weaker_half(self, nodes: u64) -> u64 {
        self.set_without_majority(nodes)
    }
}

#[doc(hidden)]
impl MessageName {
    pub const FORM: &str = Self::VALID_NAME_DESCRIPTION;

    pub const OF_THE_PAPER: [&str; 5] = Self::STANDARD_NAMES;
}

#[doc(hidden)]
impl Observation {
    pub fn is_news(&self, before: &Self) -> bool {
        self.has_changed(before)
    }
}

#[doc(hidden)]
impl OperationRecord {
    pub fn completed(&self) -> Option<Index> {
        self.completed_index()
    }
}

#[doc(hidden)]
impl Property {
    pub fn heading(self) -> &'static str {
        self.violation_heading()
    }

    pub fn section(self) -> &'static str {
        self.paper_section()
    }

    pub fn about(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl Evidence {
    pub fn about(node: NodeId, at: At, statement: Statement) -> Self {
        Self::for_node(node, at, statement)
    }
}

#[doc(hidden)]
impl Findings {
    pub fn early(&self) -> &[InvariantViolation] {
        self.invariant_violations()
    }

    pub fn of(&self, property: Property) -> Option<&Finding> {
        self.violation_of(property)
    }

    pub fn outcome(&self) -> Option<&Finding> {
        self.safety_violation()
    }
}

#[doc(hidden)]
impl Kind {
    pub fn row(self) -> usize {
        self.table_index()
    }
}

#[doc(hidden)]
impl Markers {
    pub fn seen(&self) -> u32 {
        self.nonzero_mask()
    }
}
