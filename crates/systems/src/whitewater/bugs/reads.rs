//! Bugs in reads that bypass the log: ReadIndex (thesis §6.4) and leader leases (§6.4.1). Each bug
//! can return stale data to a client.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;
use whitewater_raft::features::Lease;
use whitewater_raft::message::{Body, Extension};
use whitewater_raft::rules::lease_until;

pub(super) const STALE_READ_PROPERTIES: &[Property] =
    &[Property::Linearizability, Property::LogOrder, Property::FreshReads];

pub(super) const CONFIRMS_READ_WITHOUT_QUORUM: Bug = Bug {
    name: "confirms-alone",
    about: "A leader serves ReadIndex reads without waiting for a majority to confirm its leadership.",
    section: "thesis §6.4",
    properties: STALE_READ_PROPERTIES,
    seen: &["rabbitmq/ra#483", "deventlab/d-engine#381", "Hoverbear/old-raft-rs#107"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.read_quorum = |_| 1),
};

pub(super) const ACKNOWLEDGES_STALE_READ_HEARTBEAT: Bug = Bug {
    name: "confirms-anybody",
    about: "A node with ReadIndex disabled acknowledges ReadIndex heartbeats without checking their term.",
    section: "thesis §6.4",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Mixed,
    plant: BugInjection::Driver(Driver::ConfirmsAnybody),
};

pub(super) const FORGETS_LEASE_AT_RESTART: Bug = Bug {
    name: "forgets-lease-at-restart",
    about: "A restarted node votes immediately, while the leader's lease may still be valid.",
    section: "thesis §6.4.1",
    properties: &[Property::StaysWithLeader, Property::FreshReads, Property::Linearizability],
    seen: &["tikv/tikv#15035"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.heard_before = |_| false),
};

pub(super) const LEASE_COVERS_HALF_THE_CLOCK_DRIFT: Bug = Bug {
    name: "lease-allows-for-one-clock",
    about: "A lease allows for half the drift: a slow leader clock, but not fast follower clocks as well.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Leases,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| lease_until(&Lease { drift: lease.drift / 2, ..*lease });
    }),
};

pub(super) const LEASE_STARTS_AT_HEARTBEAT_REPLY: Bug = Bug {
    name: "lease-from-the-answer",
    about: "A lease starts when the heartbeat replies arrive instead of when the heartbeat was sent.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &["hashicorp/raft#108", "deventlab/d-engine#401"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| lease_until(&Lease { asked_at: lease.confirmed_at, ..*lease });
    }),
};

pub(super) const LEASE_GROWS_WITH_DRIFT: Bug = Bug {
    name: "lease-grows-with-drift",
    about: "The clock drift bound lengthens the lease instead of shortening it.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Leases,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| {
            let duration = lease.election_timeout_min * (100 + u64::from(lease.drift)) / 100;
            if lease.transferred { 0 } else { lease.asked_at + duration }
        };
    }),
};

pub(super) const LEASE_IGNORES_DRIFT: Bug = Bug {
    name: "lease-ignores-drift",
    about: "A lease lasts the full minimum election timeout, with no margin for clock drift.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &["tikv/tikv#1127", "tikv/tikv#964"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| lease_until(&Lease { drift: 0, ..*lease });
    }),
};

pub(super) const LEASE_OUTLIVES_TRANSFER: Bug = Bug {
    name: "lease-outlives-transfer",
    about: "A leader keeps serving lease reads after it sends TimeoutNow.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &["tikv/tikv#1593", "databendlabs/openraft#1749", "tikv/raft-rs#234"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| lease_until(&Lease { transferred: false, ..*lease });
    }),
};

pub(super) const LEASE_DRIFT_MISREAD_AS_PER_MILLE: Bug = Bug {
    name: "lease-takes-percent-for-permille",
    about: "The drift bound is read as per mille instead of percent, so the lease margin is too small.",
    section: "thesis §6.4.1",
    properties: STALE_READ_PROPERTIES,
    seen: &[],
    campaign: BugCampaign::Leases,
    plant: BugInjection::Rule(|rules| {
        rules.lease_until = |lease| lease_until(&Lease { drift: lease.drift / 10, ..*lease });
    }),
};

pub(super) const READ_QUORUM_COUNTS_STALE_REPLIES: Bug = Bug {
    name: "old-answers-confirm",
    about: "ReadIndex counts replies to a heartbeat that was sent before the read arrived.",
    section: "thesis §6.4",
    properties: STALE_READ_PROPERTIES,
    seen: &["etcd-io/etcd#20418", "antflydb/antfly#599"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| {
        rules.confirms = |view, _| {
            let is_heartbeat_reply =
                matches!(view.message.body, Body::Extension(Extension::HeartbeatReply { .. }));
            is_heartbeat_reply && view.message.term == view.state.current_term
        };
    }),
};

pub(super) const SERVES_READS_BEFORE_COMMIT_IN_TERM: Bug = Bug {
    name: "reads-before-its-first-commit",
    about: "A new leader serves reads before committing an entry from its own term.",
    section: "thesis §6.4",
    properties: STALE_READ_PROPERTIES,
    seen: &["etcd-io/etcd#7331", "tikv/tikv#6340", "RedisLabs/redisraft#22", "rabbitmq/ra#342"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.may_read = |_| true),
};

pub(super) const GRANTS_VOTE_DURING_LEADER_LEASE: Bug = Bug {
    name: "votes-during-a-lease",
    about: "A node grants a vote although it has recently heard from a leader that may hold a lease.",
    section: "thesis §4.2.3",
    properties: &[Property::StaysWithLeader, Property::FreshReads, Property::Linearizability],
    seen: &["sofastack/sofa-jraft#25", "logcabin/logcabin#56", "hashicorp/raft#12"],
    campaign: BugCampaign::Production,
    plant: BugInjection::Rule(|rules| rules.ignores_candidate = |_, _| false),
};
