//! Bugs that need several features at once, or delays of one message type. The `campaign/combined`
//! scenario finds them.

use crate::whitewater::bugs::reads::STALE_READ_PROPERTIES;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_check::types::Command;
use whitewater_raft::rules::{FeatureRules, leaves_joint};
use whitewater_raft::types::Role;

/// The name of the campaign.
pub(super) const CAMPAIGN: &str = "combined";

/// A [`Bug`] that may also replace one of the [`FeatureRules`], which [`BugInjection`] cannot express.
pub(super) struct CombinedBug {
    pub(super) bug: Bug,
    pub(super) replace_feature_rule: fn(&mut FeatureRules<Command>),
}

pub(super) fn find(name: &str) -> Option<&'static CombinedBug> {
    ALL.iter().find(|combined| combined.bug.name == name)
}

/// No two of these replace the same rule, so any of them can be planted together.
const ALL: &[CombinedBug] = &[
    CHANGE_DONE_BEFORE_COMMIT,
    INHERITED_JOINT_CONFIG_NEVER_LEFT,
    LATE_PRE_VOTE_STARTS_ELECTION,
    LEARNERS_CONFIRM_READS,
    LEASE_FROM_RESEND_TIME,
    SNAPSHOT_TRANSFER_RESTARTS,
];

const NO_CORE_RULE: BugInjection = BugInjection::Rule(|_| {});

pub(super) const CHANGE_DONE_BEFORE_COMMIT: CombinedBug = CombinedBug {
    bug: Bug {
        name: "change-done-before-commit",
        about: "A leader acknowledges a membership change before the new configuration is committed.",
        section: "§6",
        properties: &[Property::AcknowledgedMeansKept],
        seen: &[],
        hunted_in: BugCampaign::Membership,
        plant: NO_CORE_RULE,
    },
    replace_feature_rule: |rules| rules.change_is_complete = |state| !state.members.is_joint(),
};

pub(super) const INHERITED_JOINT_CONFIG_NEVER_LEFT: CombinedBug = CombinedBug {
    bug: Bug {
        name: "inherited-joint-stays",
        about: "A new leader never leaves a joint configuration that an earlier leader appended.",
        section: "§6",
        properties: &[Property::Progress],
        seen: &[],
        hunted_in: BugCampaign::Membership,
        plant: BugInjection::Rule(|rules| {
            rules.leaves_joint = |state| {
                leaves_joint(state) && state.log.term_at(state.members_since) == Some(state.current_term)
            };
        }),
    },
    replace_feature_rule: |_| {},
};

pub(super) const LATE_PRE_VOTE_STARTS_ELECTION: CombinedBug = CombinedBug {
    bug: Bug {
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
        hunted_in: BugCampaign::Production,
        plant: NO_CORE_RULE,
    },
    replace_feature_rule: |rules| rules.awaits_pre_votes = |state| state.role == Role::Follower,
};

pub(super) const LEARNERS_CONFIRM_READS: CombinedBug = CombinedBug {
    bug: Bug {
        name: "learners-confirm-reads",
        about: "Heartbeat replies from learners count toward the ReadIndex quorum.",
        section: "thesis §6.4",
        properties: STALE_READ_PROPERTIES,
        seen: &[],
        hunted_in: BugCampaign::Membership,
        plant: NO_CORE_RULE,
    },
    replace_feature_rule: |rules| {
        rules.counts_for_reads = |members, voters, node| voters.union(members.learners).contains(node);
    },
};

pub(super) const LEASE_FROM_RESEND_TIME: CombinedBug = CombinedBug {
    bug: Bug {
        name: "lease-from-the-repeat",
        about: "A lease starts when a heartbeat was last resent, although replies may answer the first copy.",
        section: "thesis §6.4.1",
        properties: STALE_READ_PROPERTIES,
        seen: &[],
        hunted_in: BugCampaign::Leases,
        plant: NO_CORE_RULE,
    },
    replace_feature_rule: |rules| rules.round_start = |_, resent_at| resent_at,
};

pub(super) const SNAPSHOT_TRANSFER_RESTARTS: CombinedBug = CombinedBug {
    bug: Bug {
        name: "snapshot-starts-over",
        about: "A busy leader switches to each new snapshot before a slow follower acknowledges a chunk.",
        section: "figure 13",
        properties: &[Property::Progress],
        seen: &[],
        hunted_in: BugCampaign::Snapshots,
        plant: NO_CORE_RULE,
    },
    replace_feature_rule: |rules| rules.snapshot_patience = 0,
};
