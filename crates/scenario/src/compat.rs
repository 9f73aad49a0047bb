//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

use crate::draws::Chance;
use crate::draws::Key;
use crate::draws::KeyGenerator;
use crate::family::Family;
use crate::ladder::DigestCheckpoints;
use crate::ladder::Divergence;
use crate::ladder::StepDigest;
use crate::model::measure::Histogram;
use crate::model::measure::Measure;
use crate::plan::Action;
use crate::plan::LinkPlan;
use crate::plan::MembershipChange;
use crate::plan::MessageFilter;
use crate::plan::MessageSelector;
use crate::plan::NetworkPlan;
use crate::plan::Plan;
use crate::plan::ScriptedRequest;
use crate::plan::SystemConfig;
use crate::plan::Target;
use crate::plan::TrafficAction;
use crate::predicate::ClusterView;
use crate::predicate::Condition;
use crate::predicate::Predicate;
use crate::predicate::StateDependencies;
use crate::scenario::Diagnostic;
use crate::scenario::Scenario;
use crate::scenario::capsule::RecordedFailure;
use crate::scenario::system_config::ConfigPart;
use std::borrow::Cow;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::membership::Membership;
use whitewater_check::operation::Operation;
use whitewater_check::types::NodeId;

pub(crate) mod draws {
    #[doc(hidden)]
    pub use crate::draws::{KeyGenerator as Keys, KeyPurpose as Purpose, uniform_between as between};
}

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::{draws as chance, per_node as single};
}

pub(crate) mod duration {
    #[doc(hidden)]
    pub use crate::duration::DisplayDuration as Shown;
}

pub(crate) mod ladder {
    #[doc(hidden)]
    pub use crate::ladder::{DigestCheckpoints as Ladder, Divergence as Parting, StepDigest as Rung};
}

pub(crate) mod per_node {
    #[doc(hidden)]
    pub use crate::per_node::{
        join_bugs as together, split_bugs as each_bug, split_node_prefix as of_one_node,
    };
}

pub(crate) mod plan {
    #[doc(hidden)]
    pub use crate::plan::{
        Action as Act, AdminRequest as Order, ChaosTrigger as Strikes, CrashMode as CrashLeaves,
        EXTERNAL_SYSTEM as PROGRAM, FaultChoice as Pick, InitialState as Stored, MEMBERS_OPTION as MEMBERS,
        MembershipChange as Change, MessageFilter as MessagePick, MessageSelector as Messages,
        ScriptedRequest as Ask, TimelineEntry as TimelineAct, TrafficAction as Traffic, Trigger as Due,
    };
    #[doc(hidden)]
    pub use crate::plan::{
        AnnotatedAction as Annotated, ClientPacing as Pace, FEATURE_OPTIONS as FEATURES,
        LateMessagePlan as Straggle,
    };
}

pub(crate) mod predicate {
    #[doc(hidden)]
    pub use crate::predicate::{CompareOp as Compare, SyntaxError as Mistake};
    #[doc(hidden)]
    pub use crate::predicate::{
        NodeField as Field, NodeGroup as Group, StateDependencies as Aspects, closest_match as nearest,
    };
}

pub(crate) mod scenario {
    #[doc(hidden)]
    pub use crate::scenario::{
        TopLevelField as Field, coverage_marker_names as marker_names, top_level_fields as fields,
    };
    #[doc(hidden)]
    pub use crate::scenario::{
        capsule as found, is_terminal_control as steers, setting as set, system_config as asked,
    };
}

pub(crate) mod scenario_capsule {
    #[doc(hidden)]
    pub use crate::scenario::capsule::RecordedFailure as Found;
}

pub(crate) mod scenario_encoding {
    #[doc(hidden)]
    pub use crate::scenario::encoding::EncodingError as NoText;
}

pub(crate) mod scenario_system_config {
    #[doc(hidden)]
    pub use crate::scenario::system_config::ConfigPart as Part;
}

pub(crate) mod text {
    #[doc(hidden)]
    pub use crate::text::{
        format_duration as span, format_rate as rate, node_names as names, nodes_in_mask as nodes_of,
    };
}

#[doc(hidden)]
impl Action {
    pub fn messages(&self) -> Option<MessageSelector> {
        self.message_selector()
    }

    pub fn aimed_at(&self, target: Target) -> Self {
        self.with_target(target)
    }

    pub fn bare(&self) -> &Self {
        self.unannotated()
    }

    pub fn does_harm(&self) -> bool {
        self.is_fault()
    }

    pub fn family(&self) -> Option<Family> {
        self.fault_kind()
    }
}

#[doc(hidden)]
impl StateDependencies {
    pub const MARKERS: Self = Self::COVERAGE_MARKERS;

    pub const NUMBERS: Self = Self::TERMS_AND_LOGS;

    pub fn meets(self, other: Self) -> bool {
        self.intersects(other)
    }
}

#[doc(hidden)]
impl Condition {
    pub fn ids(&self) -> Vec<&str> {
        self.timeline_entry_ids()
    }

    pub fn reads(&self) -> StateDependencies {
        self.dependencies()
    }

    pub fn values(&self, cluster: &impl ClusterView) -> Vec<String> {
        self.describe_values(cluster)
    }
}

#[doc(hidden)]
impl ConfigPart {
    pub fn take_from(&self, config: &mut SystemConfig) {
        self.remove_from(config)
    }
}

#[doc(hidden)]
impl DigestCheckpoints {
    pub fn parting(&self, replay: &[StepDigest], final_digests_match: bool) -> Option<Divergence> {
        self.find_divergence(replay, final_digests_match)
    }
}

#[doc(hidden)]
impl Histogram {
    pub fn greatest(&self) -> Option<u64> {
        self.max()
    }

    pub fn least(&self) -> Option<u64> {
        self.min()
    }

    pub fn restored(
        buckets: impl IntoIterator<Item = (u64, u32)>,
        sum: u128,
        (min, max): (u64, u64),
    ) -> Option<Self> {
        Self::from_buckets(buckets, sum, (min, max))
    }
}

#[doc(hidden)]
impl Key {
    pub fn draw2(self, a: u64, b: u64) -> u64 {
        self.draw_pair(a, b)
    }
}

#[doc(hidden)]
impl LinkPlan {
    pub fn keeps_order(&self) -> bool {
        self.is_ordered()
    }
}

#[doc(hidden)]
impl Measure {
    pub fn about(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl MembershipChange {
    pub fn aimed_at(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        self.map_targets(remap)
    }

    pub fn of(&self, current: Membership) -> Membership {
        self.apply_to(current)
    }
}

#[doc(hidden)]
impl MessageSelector {
    pub fn aimed_at(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        self.map_targets(remap)
    }

    pub fn pick(&self) -> Option<MessageFilter> {
        self.to_filter()
    }
}

#[doc(hidden)]
impl NetworkPlan {
    pub fn keeps_order(&self) -> bool {
        self.is_ordered()
    }
}

#[doc(hidden)]
impl Plan {
    pub fn waits_for_marker(&self) -> bool {
        self.waits_for_coverage_marker()
    }

    pub fn without_pooled_expectations(self) -> Self {
        self.without_cross_seed_expectations()
    }

    pub fn counts_messages(&self) -> bool {
        self.selects_nth_message()
    }

    pub fn founders(&self) -> Option<Membership> {
        self.initial_members()
    }
}

#[doc(hidden)]
impl Predicate {
    pub fn reads_markers(&self) -> bool {
        self.reads_coverage_markers()
    }

    pub fn reads(&self) -> StateDependencies {
        self.dependencies()
    }
}

#[doc(hidden)]
impl RecordedFailure {
    pub const EXPECTED: &str = Self::EXPECTATION_PREFIX;
}

#[doc(hidden)]
impl Scenario {
    pub fn choices(&self) -> Vec<SystemConfig> {
        self.system_configs()
    }

    pub fn expecting_what_was_found(self) -> Self {
        self.expect_recorded_failure()
    }

    pub fn found(&self) -> Option<&RecordedFailure> {
        self.recorded_failure()
    }

    pub fn judges_single_run(&self) -> bool {
        self.single_run_can_fail()
    }

    pub fn line_of_act(&self, entry_number: usize) -> Option<usize> {
        self.timeline_entry_line(entry_number)
    }

    pub fn resolved(&self, plan: &Plan, failure: Option<&RecordedFailure>) -> String {
        self.resolved_text(plan, failure)
    }

    pub fn written(plan: &Plan, failure: Option<&RecordedFailure>, about: &str) -> String {
        Self::format_plan(plan, failure, about)
    }

    pub fn written_with(
        plan: &Plan,
        failure: Option<&RecordedFailure>,
        about: &str,
        exemptions: &Exemptions,
    ) -> String {
        Self::format_plan_with(plan, failure, about, exemptions)
    }

    pub fn wrong(&self, part: &ConfigPart, message: &str, help: Option<String>) -> Diagnostic {
        self.diagnostic_at(part, message, help)
    }
}

#[doc(hidden)]
impl ScriptedRequest {
    pub fn of(operation: Operation) -> Self {
        Self::from_operation(operation)
    }
}

#[doc(hidden)]
impl SystemConfig {
    pub fn renumbered(&self, remap: impl Fn(NodeId) -> Option<NodeId>) -> Self {
        self.with_nodes_renumbered(remap)
    }

    pub fn moved_to(&self, name: &str) -> Self {
        self.for_system(name)
    }

    pub fn of_node(&self, node: NodeId) -> Cow<'_, Self> {
        self.for_node(node)
    }
}

#[doc(hidden)]
impl TrafficAction {
    pub fn messages(&self) -> Option<&MessageSelector> {
        self.message_selector()
    }

    pub fn aimed_at(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        self.map_targets(remap)
    }
}

#[doc(hidden)]
impl Chance {
    pub const RULED_OUT: Self = Self::ORDERED_LINK;
}

#[doc(hidden)]
impl KeyGenerator {
    pub fn link(&self, from: NodeId, to: NodeId) -> Key {
        self.link_key(from, to)
    }
}
