//! Membership change bugs, in joint consensus (§6) and in single-server changes (thesis §4).

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_raft::members::{IndexedMembers, NodeSet};
use whitewater_raft::types::Role;

/// The single-server membership change bug in the Raft thesis, which Ongaro corrected in 2015.
pub(super) const CHANGES_MEMBERSHIP_BEFORE_FIRST_COMMIT: Bug = Bug {
    name: "changes-before-its-first-commit",
    about: "A new leader starts a membership change before committing an entry from its own term.",
    section: "thesis §4.1, corrected in 2015",
    properties: &[
        Property::ChangeAfterOwnCommit,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["atomix/copycat#23", "AxonIQ/axon-server-se#120"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.may_change = |state| !state.members.is_joint() && state.members_since <= state.commit_index;
    }),
};

pub(super) const CHANGES_MEMBERSHIP_CONCURRENTLY: Bug = Bug {
    name: "changes-twice-at-once",
    about: "A leader starts a membership change before the previous one is committed.",
    section: "thesis §4.1",
    properties: &[Property::OneChangeAtATime, Property::LeaderCompleteness, Property::StateMachineSafety],
    seen: &["RedisLabs/redisraft#17", "redpanda-data/redpanda#17675"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| rules.may_change = |state| !state.members.is_joint()),
};

pub(super) const COUNTS_JOINT_CONFIG_AS_ONE_QUORUM: Bug = Bug {
    name: "counts-both-halves-together",
    about: "Joint consensus uses one majority of all old and new voters instead of a majority of each.",
    section: "§6",
    properties: &[
        Property::ElectedByAQuorum,
        Property::CommitDurability,
        Property::ElectionSafety,
        Property::LeaderCompleteness,
    ],
    seen: &["microsoft/CCF#3948", "async-raft/async-raft#62"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.electorates = |members| [members.voters.union(members.outgoing), NodeSet::default()];
    }),
};

pub(super) const QUORUM_COUNTS_LEARNERS: Bug = Bug {
    name: "counts-learners",
    about: "Learners count toward quorums.",
    section: "thesis §4.2.1",
    properties: &[
        Property::ElectedByAQuorum,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["rabbitmq/ra#427", "Mininglamp-OSS/octo-im#43"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.electorates = |members| [members.voters.union(members.learners), members.outgoing];
    }),
};

pub(super) const JOINT_QUORUM_IGNORES_OLD_VOTERS: Bug = Bug {
    name: "counts-new-voters-only",
    about: "Joint consensus requires a majority of the new voters but not of the old ones.",
    section: "§6",
    properties: &[
        Property::ElectedByAQuorum,
        Property::CommitDurability,
        Property::ElectionSafety,
        Property::LeaderCompleteness,
        Property::AcknowledgedMeansKept,
    ],
    seen: &["camunda/camunda#57387"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| rules.electorates = |members| [members.voters, NodeSet::default()]),
};

pub(super) const LEADER_IGNORES_EARLIER_TERM_CONFIG: Bug = Bug {
    name: "ignores-inherited-members",
    about: "A new leader ignores an uncommitted configuration entry from an earlier term.",
    section: "§6",
    properties: &[
        Property::ElectionSafety,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
        Property::MembersFromLog,
        Property::Progress,
    ],
    seen: &["eBay/NuRaft#67"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.in_force = |state, configs| {
            let is_committed_or_own_term = |config: &&IndexedMembers| {
                let term = state.log.term_at(config.index);
                config.index <= state.commit_index || term == Some(state.current_term)
            };
            let latest_config = || configs.last().copied().unwrap_or_default();
            let is_leader = state.role == Role::Leader;
            if is_leader {
                configs.iter().rfind(is_committed_or_own_term).copied().unwrap_or_default()
            } else {
                latest_config()
            }
        };
    }),
};

pub(super) const KEEPS_CONFIG_AFTER_LOG_TRUNCATION: Bug = Bug {
    name: "keeps-truncated-members",
    about: "A node keeps using a configuration after its entry is truncated from the log.",
    section: "§6",
    properties: &[
        Property::ElectionSafety,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::MembersFromLog,
        Property::Progress,
    ],
    seen: &["camunda/camunda#57393"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| rules.takes_back = |_, _| false),
};

pub(super) const LEAVES_JOINT_CONFIG_BEFORE_COMMIT: Bug = Bug {
    name: "leaves-joint-early",
    about: "A leader appends the new configuration before the joint configuration is committed.",
    section: "§6",
    properties: &[Property::OneChangeAtATime, Property::ElectionSafety, Property::LeaderCompleteness],
    seen: &["camunda/camunda#60086"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| rules.leaves_joint = |_| true),
};

pub(super) const REMOVED_LEADER_NEVER_STEPS_DOWN: Bug = Bug {
    name: "leads-after-its-removal",
    about: "A leader does not step down after committing its own removal.",
    section: "thesis §4.2.2",
    properties: &[Property::OnlyVotersLead],
    seen: &["etcd-io/etcd#11038", "jgroups-extras/jgroups-raft#246"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| rules.retires = |_| false),
};

pub(super) const REMOVED_NODES_START_ELECTIONS: Bug = Bug {
    name: "removed-servers-stand",
    about: "A node that knows it is no longer a voter still starts elections.",
    section: "thesis §4.2.2",
    properties: &[Property::OnlyVotersLead],
    seen: &["redpanda-data/redpanda#8495"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.may_stand = |state, _| !state.members.all_nodes().is_empty();
    }),
};

pub(super) const SNAPSHOT_OMITS_MEMBERSHIP: Bug = Bug {
    name: "snapshot-without-members",
    about: "Snapshots omit the configuration, so a node that restores one loses its membership list.",
    section: "§7",
    properties: &[Property::MembersFromLog, Property::Progress],
    seen: &["moby/swarmkit#238", "apache/ratis#253"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Driver(Driver::SnapshotsWithoutMembers),
};

pub(super) const ACTIVATES_CONFIG_ON_APPLY: Bug = Bug {
    name: "uses-members-when-applied",
    about: "A configuration takes effect when its entry is applied instead of when it is appended.",
    section: "§6",
    properties: &[
        Property::ElectionSafety,
        Property::CommitDurability,
        Property::LeaderCompleteness,
        Property::StateMachineSafety,
    ],
    seen: &["etcd-io/etcd#7280", "etcd-io/etcd#12133"],
    campaign: BugCampaign::Membership,
    plant: BugInjection::Rule(|rules| {
        rules.in_force = |state, configs: &[IndexedMembers]| {
            let is_applied = |config: &&IndexedMembers| config.index <= state.last_applied;
            configs.iter().rfind(is_applied).copied().unwrap_or_default()
        };
    }),
};
