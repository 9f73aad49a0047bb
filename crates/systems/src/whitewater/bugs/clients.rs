//! Client interaction bugs (§8): what a client is told, when, and how often a request takes effect.
//!
//! The logs may remain correct despite these bugs, so only checks of the clients' results find
//! them. All are planted in the driver, the code between the Raft node and the simulator.

use crate::whitewater::Driver;
use crate::whitewater::bugs::{Bug, BugCampaign, BugInjection};
use whitewater_check::property::Property;

pub(super) const ACKNOWLEDGES_WRITE_BEFORE_COMMIT: Bug = Bug {
    name: "answers-before-commit",
    about: "A leader acknowledges a write as soon as it appends the entry, before it is committed.",
    section: "§5.3",
    properties: &[Property::AcknowledgedMeansKept, Property::Linearizability, Property::LogOrder],
    seen: &["MartinKalema/horizontal-scaling-convex#100", "otoolep/hraftd#6"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::AnswersBeforeCommit),
};

pub(super) const APPLIES_RETRIED_REQUEST_TWICE: Bug = Bug {
    name: "applies-retry-twice",
    about: "A retried request that appears in the log twice is applied twice.",
    section: "§8",
    properties: &[Property::ExactlyOnce, Property::Linearizability],
    seen: &["rabbitmq/ra#145", "rabbitmq/khepri#250"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::AppliesRetriesTwice),
};

pub(super) const FORGETS_SESSIONS_ON_LEADER_CHANGE: Bug = Bug {
    name: "forgets-sessions-with-the-leader",
    about: "Client sessions are reset in each term, so a retry under the next leader is applied again.",
    section: "§8",
    properties: &[Property::ExactlyOnce, Property::Linearizability],
    seen: &["CurvineIO/curvine#676"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::ForgetsSessions),
};

pub(super) const FOLLOWERS_SERVE_LOCAL_READS: Bug = Bug {
    name: "reads-from-followers",
    about: "Any node, even a follower, serves reads from its local state machine.",
    section: "§8",
    properties: &[Property::Linearizability, Property::LogOrder],
    seen: &["databendlabs/openraft#157", "otoolep/hraftd#22"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::ReadsFromFollowers),
};

pub(super) const LEADER_SERVES_READS_WITHOUT_QUORUM: Bug = Bug {
    name: "reads-locally",
    about: "A leader serves reads from its local state machine without contacting a majority.",
    section: "§8",
    properties: &[Property::Linearizability, Property::LogOrder],
    seen: &["etcd-io/etcd#741", "hashicorp/consul#54", "deventlab/d-engine#381"],
    campaign: BugCampaign::Small,
    plant: BugInjection::Driver(Driver::ReadsLocally),
};

pub(super) const EXPIRES_SESSIONS_BY_LOCAL_CLOCK: Bug = Bug {
    name: "sessions-expire-by-the-clock",
    about: "Each node expires client sessions by its local clock instead of at an agreed log index.",
    section: "thesis §6.3",
    properties: &[Property::ExactlyOnce, Property::StateMachineSafety, Property::Linearizability],
    seen: &[],
    campaign: BugCampaign::Disorder,
    plant: BugInjection::Driver(Driver::ExpiresSessions),
};

pub(super) const LEASE_OUTLASTS_ELECTION_TIMEOUT: Bug = Bug {
    name: "trusts-its-lease",
    about: "A leader serves reads on a lease of ten heartbeat intervals, longer than an election takes.",
    section: "thesis §6.4.1",
    properties: &[Property::Linearizability, Property::LogOrder],
    seen: &["sofastack/sofa-jraft#34"],
    campaign: BugCampaign::Default,
    plant: BugInjection::Driver(Driver::TrustsItsLease),
};
