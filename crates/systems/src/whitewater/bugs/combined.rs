//! Planted bugs that show up only when several Raft extensions are enabled together, or when one
//! message type is delayed. The `campaign/combined` scenario finds most of these bugs. `campaign/aftermath`
//! finds those that damage a follower's state which only a leader reads.

use crate::whitewater::bugs::reads::STALE_READ_PROPERTIES;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_raft::rules::leaves_joint;
use whitewater_raft::types::{Role, Snapshot};

pub(super) const ACKNOWLEDGES_CONFIG_BEFORE_COMMIT: Bug = Bug {
    name: "change-done-before-commit",
    about: "A leader acknowledges a membership change before the new configuration is committed.",
    section: "§6",
    properties: &[Property::AcknowledgedMeansKept],
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| rules.change_is_complete = |state| !state.members.is_joint()),
};

pub(super) const INHERITED_JOINT_CONFIG_NEVER_LEFT: Bug = Bug {
    name: "inherited-joint-stays",
    about: "A new leader never leaves a joint configuration that an earlier leader appended.",
    section: "§6",
    properties: &[Property::Progress],
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| {
        rules.leaves_joint =
            |state| leaves_joint(state) && state.log.term_at(state.members_since) == Some(state.current_term);
    }),
};

pub(super) const LATE_PRE_VOTE_STARTS_ELECTION: Bug = Bug {
    name: "late-pre-vote-starts-election",
    about: "A node counts a late pre-vote and starts an election after it has heard the leader again.",
    section: "thesis §9.6",
    properties: &[
        Property::PreVoteByTheRule,
        Property::StaysWithLeader,
        Property::FreshReads,
        Property::Linearizability,
    ],
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| rules.awaits_pre_votes = |state| state.role == Role::Follower),
};

pub(super) const READ_QUORUM_COUNTS_LEARNERS: Bug = Bug {
    name: "learners-confirm-reads",
    about: "Heartbeat replies from learners count toward the ReadIndex quorum.",
    section: "thesis §6.4",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| {
        rules.counts_for_reads = |members, voters, node| voters.union(members.learners).contains(node);
    }),
};

pub(super) const LEASE_STARTS_AT_HEARTBEAT_RESEND: Bug = Bug {
    name: "lease-from-the-repeat",
    about: "A lease starts when a heartbeat was last resent, although replies may answer the first copy.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| rules.round_start = |_, resent_at| resent_at),
};

pub(super) const NEW_SNAPSHOT_RESTARTS_TRANSFER: Bug = Bug {
    name: "snapshot-starts-over",
    about: "A busy leader switches to each new snapshot before a slow follower acknowledges a chunk.",
    section: "figure 13",
    properties: &[Property::Progress],
    seen: &[],
    campaign: BugCampaign::Combined,
    plant: BugInjection::Rule(|rules| rules.snapshot_patience = 0),
};

pub(super) const ROLLBACK_FORGETS_REMOVED_PEER: Bug = Bug {
    name: "rollback-forgets-peer",
    about: "When a node's removal is truncated from the log, it is not put back on the list of peers.",
    section: "§6",
    properties: &[Property::Progress],
    seen: &["camunda/camunda#57393"],
    campaign: BugCampaign::Aftermath,
    plant: BugInjection::Rule(|rules| {
        rules.peers_after_rollback =
            |restored, removed| restored.iter().filter(|node| removed.contains(*node)).collect();
    }),
};

pub(super) const INSTALL_KEEPS_OLD_SNAPSHOT_STATE: Bug = Bug {
    name: "install-keeps-old-state",
    about: "After an install that keeps part of the log, a node sends its old snapshot under the new index.",
    section: "§7",
    properties: &[Property::StateMachineSafety],
    seen: &[],
    campaign: BugCampaign::Aftermath,
    plant: BugInjection::Rule(|rules| {
        rules.snapshot_after_install = |installed, replaced| Snapshot { state: replaced.state, ..installed };
    }),
};
