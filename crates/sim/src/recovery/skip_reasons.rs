//! Decides whether an injected fault explains why the cluster did not recover. If so, the liveness
//! check is skipped instead of failed.
//!
//! The reason for skipping must name a fault that is still active, and that was seen to cause the stall. For bad timing,
//! see `timing`.

use crate::options::StandardOption;
use crate::recovery::Recovery;
use crate::view::ClusterView;
use crate::view::delivery_times::MessageClass;
use crate::view::health::format_node_set;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

impl Recovery {
    /// Returns the reason why Raft does not guarantee recovery in the current state, or `None` if Raft
    /// does guarantee it.
    pub(crate) fn find_liveness_skip_reason(&self, view: &ClusterView<'_>) -> Option<String> {
        let faults_text = view.describe_remaining_faults().join(", ");
        let by_lasting_fault = || {
            self.explain_no_quorum(view, &faults_text)
                .or_else(|| self.explain_leader_blocking_elections(view, &faults_text))
        };
        (!faults_text.is_empty())
            .then(by_lasting_fault)
            .flatten()
            .or_else(|| self.explain_stall_by_wipe(view))
            .or_else(|| self.explain_disruption_by_removed_nodes(view))
    }

    /// Returns true if the stage would pass without the followers that were wiped in the leader's term.
    pub(super) fn awaits_only_wiped_followers(&self, view: &ClusterView<'_>) -> bool {
        // Probes leave those followers out, so they cannot be why one has failed.
        self.probes.failure.is_none()
            && self.has_met_commit_requirement(view)
            && view.leader_and_term().is_some_and(|(leader, term)| {
                let lagging_nodes = self.lagging_nodes(view, leader);
                lagging_nodes != 0 && lagging_nodes & !view.followers_lost_to_wipes(leader, term) == 0
            })
    }

    /// Explains a stall by removed nodes that keep starting elections, if the scenario has turned off the defence
    /// against them (thesis §4.2.3).
    pub(super) fn explain_disruption_by_removed_nodes(&self, view: &ClusterView<'_>) -> Option<String> {
        let term_at_start = self.highest_term_at_start;
        // A leader stops contacting a node as soon as it appends the removal, which the disruption can keep from committing.
        let contacted = view
            .leader()
            .map_or(u64::MAX, |leader| view.membership_of_node(leader).all_nodes() | leader.bit());
        let members = view.membership.committed_configs.members().all_nodes() & contacted;
        let is_exposed = |node| {
            StandardOption::AllowDisruption.is_on(&view.plan.system, node) && !has_check_quorum(view, node)
        };
        if !nodes_in_mask(members & view.live_nodes()).any(is_exposed) {
            return None;
        }
        // No leader contacts a removed node, so only its own elections give it a new term.
        let starts_elections = |node: NodeId| {
            let state = &view.environment.observations[node.slot()];
            let Membership { voters, outgoing, .. } = view.membership_of_node(node);
            state.term > term_at_start
                && (state.role == Role::Candidate || (voters | outgoing) & node.bit() != 0)
                && view.delivery_times.any_delivered_after(
                    self.stage_start.time,
                    node.bit(),
                    members,
                    &[MessageClass::VoteRequest],
                )
        };
        let disrupting_nodes = view.nodes_where(starts_elections) & !members;
        (disrupting_nodes != 0 && self.stable_leader_with_quorum(view).is_none()).then(|| {
            format!(
                "without CheckQuorum, the elections of removed {} keep deposing the leader (thesis §4.2.3)",
                format_node_set(disrupting_nodes)
            )
        })
    }

    fn explain_no_quorum(&self, view: &ClusterView<'_>, faults_text: &str) -> Option<String> {
        let healthy_nodes = view.healthy_nodes();
        // An established leader can commit even if its followers cannot reach each other. With such a
        // leader, the lack of a fully connected quorum does not explain a stall.
        if view.largest_connected_quorum(healthy_nodes) != 0 || self.stable_leader_with_quorum(view).is_some()
        {
            return None;
        }
        let committed_config = view.membership.committed_configs.members();
        let mut voter_sets = vec![format_voters(committed_config)];
        for voter_set in nodes_in_mask(healthy_nodes)
            .filter_map(|node| view.quorum_configs_for(node))
            .flatten()
            .map(format_voters)
        {
            if !voter_sets.contains(&voter_set) {
                voter_sets.push(voter_set);
            }
        }
        Some(match &voter_sets[..] {
            [voter_set] => format!("no quorum of {voter_set} is healthy and fully connected: {faults_text}"),
            voter_sets => format!(
                "no node with an up-to-date log has a healthy, fully connected quorum during the membership \
                 change ({}): {faults_text}",
                voter_sets.join(", ")
            ),
        })
    }

    /// Returns the leader if it is healthy, has led throughout the current recovery stage, and is
    /// connected to a healthy quorum. Such a leader needs no election and no links between its
    /// followers.
    pub(crate) fn stable_leader_with_quorum(&self, view: &ClusterView<'_>) -> Option<NodeId> {
        let (leader, _) = self
            .leader_at_stage_start
            .filter(|leader_at_stage_start| Some(*leader_at_stage_start) == view.leader_and_term())?;
        (view.describe_node_fault(leader).is_none() && view.can_commit_with(leader, view.healthy_nodes()))
            .then_some(leader)
    }

    /// Explains a stall in which a fault keeps the leader from committing, while the leader's
    /// heartbeats keep the other nodes from electing a new one.
    fn explain_leader_blocking_elections(&self, view: &ClusterView<'_>, faults_text: &str) -> Option<String> {
        let leader =
            view.leader().filter(|leader| suppresses_elections(view, *leader, self.stage_start.time))?;
        let nodes = view.healthy_nodes();
        let has_pre_votes = view.delivery_times.any_delivered_after(
            self.diagnosis_window_start(view),
            nodes,
            nodes,
            &[MessageClass::PreVoteRequest],
        );
        let consequence_text = if has_pre_votes {
            "with PreVote, the nodes that still hear it keep the others from electing a new leader"
        } else {
            "its heartbeats keep the others from electing a new leader"
        };
        if view.can_commit_with(leader, view.healthy_nodes() | leader.bit()) {
            // The leader is connected to a quorum, so only a fault on the leader itself explains the stall.
            let lacks_only_leader =
                !view.can_commit_with(leader, nodes) && self.lagging_nodes(view, leader) == 0;
            let fault = view
                .describe_node_fault(leader)
                .filter(|_| lacks_only_leader || !self.has_met_commit_requirement(view))?;
            return Some(format!("leader {leader} {fault}, and {consequence_text}"));
        }
        if has_check_quorum(view, leader) && hears_from_quorum(view, leader) {
            return Some(format!(
                "leader {leader} cannot replicate to a healthy quorum ({faults_text}), but replies to its heartbeats satisfy CheckQuorum (thesis §6.2)"
            ));
        }
        // A leader with CheckQuorum must step down when it loses its quorum, so its stall is a bug.
        (!has_check_quorum(view, leader)).then(|| {
            format!(
                "leader {leader} is not connected to a healthy quorum ({faults_text}), and {consequence_text}; only a \
                 leader with CheckQuorum steps down then (thesis §6.2)"
            )
        })
    }

    /// Attributes a stall to a disk wipe, but only if the cluster needs the erased log to make
    /// progress.
    fn explain_stall_by_wipe(&self, view: &ClusterView<'_>) -> Option<String> {
        let healthy_nodes = view.healthy_nodes();
        let Some((leader, term)) = view.leader_and_term() else {
            // A wiped node can vote, but has forgotten any configuration that it learned from its log.
            let wiped_nodes = view.nodes_wiped_since_term(0);
            let quorum_needs_wiped_node = view.membership.initial_members.is_some()
                && view.largest_connected_quorum(healthy_nodes & !wiped_nodes) == 0;
            return (wiped_nodes != 0 && quorum_needs_wiped_node).then(|| {
                format!(
                    "{} the log and configuration of {}, and the others do not form a quorum",
                    describe_loss(view, wiped_nodes),
                    format_node_set(wiped_nodes)
                )
            });
        };
        let wiped_nodes = view.followers_lost_to_wipes(leader, term);
        // Require the wipe to explain the whole stall, so that the wipe cannot hide a bug on another node.
        let wipe_explains_stall = match self.has_met_commit_requirement(view) {
            true => self.awaits_only_wiped_followers(view),
            false => {
                view.can_commit_with(leader, healthy_nodes)
                    && !view.can_commit_with(leader, healthy_nodes & !wiped_nodes)
            }
        };
        wipe_explains_stall.then(|| {
            let (wiped_text, stall_text) = (format_node_set(wiped_nodes), self.describe_stall(view));
            format!(
                "{} the log of {wiped_text}, and a leader need not resend acknowledged entries; {stall_text}",
                describe_loss(view, wiped_nodes)
            )
        })
    }
}

/// Names the fault that took the logs of `nodes`, with its verb.
fn describe_loss(view: &ClusterView<'_>, nodes: u64) -> &'static str {
    let mut losses = view.disk_wipes.iter().filter(|wipe| nodes & wipe.node.bit() != 0);
    if losses.all(|wipe| wipe.is_restore) { "a restore rolled back" } else { "a wipe erased" }
}

/// Returns true if every quorum that could replace `leader` includes a node that still hears from `leader`, and so
/// starts no election. Vote requests count from `stage_start` on.
fn suppresses_elections(view: &ClusterView<'_>, leader: NodeId, stage_start: Nanos) -> bool {
    let (environment, healthy_nodes) = (view.environment, view.healthy_nodes());
    let term_of = |node: NodeId| environment.observations[node.slot()].term;
    let follows_leader = |node: NodeId| {
        let timeout = view.on_clock_of(node, view.plan.timing.election_timeout_max);
        let last_heard_at = view.delivery_times.last_delivery_time(leader, node);
        // A node in a later term rejects the leader's heartbeats, so its election timer is not reset.
        last_heard_at.is_some_and(|time| environment.now - time <= timeout)
            && term_of(node) <= term_of(leader)
    };
    let followers_hearing_leader = healthy_nodes
        & view.nodes_where(follows_leader)
        & !nodes_ignoring_candidates(view, leader, stage_start);
    followers_hearing_leader != 0
        && view.largest_connected_quorum(healthy_nodes & !followers_hearing_leader & !leader.bit()) == 0
}

/// A bitmask of the followers that stay in the term of `leader`, although a voter in a later one has asked for their
/// vote after `since`. Only with CheckQuorum is it certain that they will stop doing so.
pub(super) fn nodes_ignoring_candidates(view: &ClusterView<'_>, leader: NodeId, since: Nanos) -> u64 {
    let term_of = |node: NodeId| view.environment.observations[node.slot()].term;
    // These are in their second election at least, so the requests of the first have arrived.
    let candidates = view.membership.committed_configs.members().voters
        & view.nodes_where(|node| term_of(node) > term_of(leader) + 1);
    view.healthy_nodes()
        & view.live_nodes()
        & !leader.bit()
        & view.nodes_where(|node| {
            let known_candidates = candidates & view.membership_of_node(node).voters;
            term_of(node) <= term_of(leader)
                && !has_check_quorum(view, node)
                && view.delivery_times.any_delivered_after(
                    since,
                    known_candidates,
                    node.bit(),
                    &[MessageClass::VoteRequest],
                )
        })
}

/// Returns true if a quorum has replied to `leader` recently enough for CheckQuorum.
fn hears_from_quorum(view: &ClusterView<'_>, leader: NodeId) -> bool {
    let timeout = view
        .replica(leader)
        .and_then(Observe::leads_unheard)
        .unwrap_or(view.plan.timing.election_timeout_max);
    let since = view.environment.now.saturating_sub(view.on_clock_of(leader, timeout));
    let replies = [MessageClass::AppendAccepted, MessageClass::AppendRejected, MessageClass::Other];
    let heard_nodes = view.nodes_where(|node| {
        view.delivery_times.any_delivered_after(since, node.bit(), leader.bit(), &replies)
    });
    view.membership.quorum_sizes.is_commit_quorum(view.membership_of_node(leader), heard_nodes | leader.bit())
}

fn has_check_quorum(view: &ClusterView<'_>, node: NodeId) -> bool {
    StandardOption::CheckQuorum.is_on(&view.plan.system, node)
        || view.replica(node).and_then(Observe::leads_unheard).is_some()
}

fn format_voters(members: Membership) -> String {
    Membership { learners: 0, ..members }.to_string()
}
