//! Lists the safe variations of the Raft algorithm, and records which variations have actually made a
//! node behave differently from the paper during a test.

use std::cell::Cell;
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;

macro_rules! variants {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// One safe departure from the textbook algorithm.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum Variant { $($(#[$doc])* $name),* }

        pub(super) const ALL: &[Variant] = &[$(Variant::$name),*];
    };
}

variants! {
    /// A candidate requests votes before its own vote is durable.
    EarlyVoteRequest,
    /// No fsync blocks. Only votes and acknowledgements wait for the disk.
    AsyncStorage,
    /// A PreVote request, and a reply that grants it, carry the term of the upcoming election.
    FutureTermPreVote,
    /// A follower overwrites its `votedFor` with the ID of the current term's leader.
    VoteRecordsLeader,
    /// A restarted leader continues in the same term.
    ResumesLeadership,
    /// A new leader does not append a no-op entry at the start of its term.
    NoInitialEntry,
    /// An entry from an earlier term is committed once every voter stores it.
    CommitsWhenAllStore,
    /// A leader adopts a follower's higher commit index.
    CommitFromFollowers,
    /// A leader advances its commit index some time after a quorum has stored the entry, not at once.
    DeferredCommit,
    /// Entries are applied in the background, and the leader reads at its applied index.
    BackgroundApply,
    /// A leader advances a follower's nextIndex when it sends entries, without waiting for the reply.
    Pipelining,
    /// Heartbeats are separate from AppendEntries, and carry no log consistency check.
    BareHeartbeats,
    /// A follower truncates conflicting entries on one AppendEntries. Only on a later AppendEntries does
    /// it append the new entries and drop the truncated configuration.
    SeparateTruncation,
    /// A follower forwards a client write to the leader, and replies to the client on applying the write.
    ForwardedWrites,
    /// Followers and learners serve reads at a read index that they request from the leader.
    FollowerReads,
    /// A new leader confirms its leadership for reads before committing in its term, and serves the reads
    /// once its no-op entry is applied.
    ReadsAtInitialEntry,
    /// With an even number of voters, exactly half of them suffice to confirm a read, because the other
    /// half cannot elect a leader.
    HalfConfirmsReads,
    /// Every acknowledged AppendEntries extends the leader's read lease.
    LeaseFromAppends,
    /// A cluster configuration takes effect when it is committed, not when it is appended.
    ConfigurationOnCommit,
    /// A new voter first joins as a learner.
    LearnerFirst,
    /// A leader that is demoted to learner keeps leading.
    LearnerLeads,
    /// A removed leader sends TimeoutNow as it steps down.
    TransferOnRemoval,
    /// A TimeoutNow message carries no term, so a node also obeys one from a deposed leader.
    TermlessTimeoutNow,
    /// A leader steps down as soon as it sends TimeoutNow.
    StepsDownOnTransfer,
    /// Entries that the snapshot covers stay in memory for slow followers.
    TrailingLog,
    /// A leader sends a follower a fresh snapshot of its state machine, which is never persisted, instead
    /// of the snapshot on disk.
    SnapshotOnDemand,
    /// A node takes a snapshot in the step that applies its last entry.
    CompactsOnApply,
    /// Every other time, a leader has an up-to-date follower send a snapshot, as in CockroachDB.
    DelegatedSnapshots,
    /// A sole voter commits an entry before it sends it to its learners.
    CommitsBeforeSending,
    /// Of three fixed voters, a follower commits the entries that it shares with their leader.
    FollowerCommits,
    /// Requests for votes and pre-votes come with a commit index, as in raft-rs.
    CommitIndexInVotes,
    /// A restarted node begins with the commit index of its last write.
    PersistedCommitIndex,
    /// An idle leader appends a no-op with every fifth heartbeat.
    PeriodicNoOps,
    /// Each founding voter begins with an entry of term 1, as in hashicorp/raft.
    BootstrapEntry,
    /// A leader has one call to each peer at a time, which fails after an election timeout, as in LogCabin.
    BlockingCalls,
    /// A leader only answers the fetches of its followers, and calls a node that has stopped fetching, as in KRaft.
    FollowersPull,
    /// A leader omits the heartbeat to a peer that it has just sent something.
    SkipsHeartbeatAfterData,
    /// An idle leader and its followers stop their timers until something wakes them, as in CockroachDB.
    Quiesces,
    /// With asynchronous storage, a follower answers at once with what is durable, and again after its fsync.
    TwoAcknowledgements,
    /// Every rejection decrements nextIndex, even a late one.
    DecrementsNextIndex,
    /// A follower that rejects a request deletes the conflicting entry at once.
    TruncatesOnRejection,
    /// A node does not answer a vote request of its own term that it refuses.
    SilentRefusals,
    /// Each term belongs to one node, so a candidate may skip some.
    UniqueTerms,
    /// A candidate repeats its vote requests at each heartbeat interval. A repeated grant does not reset the voter's timer.
    ResendsVoteRequests,
    /// A candidate that can no longer win becomes a follower, as in braft.
    ConcedesElection,
    /// The first node, and a node that has voted for itself, campaign when they start, as in TiKV.
    CampaignsAtStart,
    /// A leader that an outdated candidate deposes campaigns at once.
    CampaignsWhenDeposed,
    /// A leader that has lost its quorum campaigns in the step in which it steps down.
    CampaignsOnResigning,
    /// A leader transfers its leadership to the first node once that has caught up, as in Ratis.
    YieldsToPriority,
    /// A follower takes over from a leader with a higher ID once it has caught up, as in MongoDB.
    PriorityTakeover,
    /// All nodes but the first let two election timeouts pass before they campaign, unless it led, as in SOFAJRaft.
    DecayingPriority,
    /// A leader's messages do not reset the election timer, which instead looks at the last contact, as in hashicorp/raft.
    SampledTimer,
    /// A node draws its own election timeouts, and looks at its deadline only when its timer fires.
    OwnTimer,
    /// The last node is a witness, as in braft, so a leader refuses to transfer to it.
    Witness,
    /// A leader hands over by resigning, and tells every follower, as in KRaft.
    AnnouncesResignation,
}

/// The sets of variants that are unsafe together.
const CONFLICTS: &[[Variant; 2]] = {
    use Variant::*;
    &[
        // A follower would show clients a state that the leader's reads do not have yet.
        [BackgroundApply, FollowerReads],
        [BackgroundApply, ForwardedWrites],
        [DeferredCommit, CommitFromFollowers],
        [FollowerCommits, FollowerReads],
        [FollowerCommits, ForwardedWrites],
        // The follower takes the leader's copy for durable.
        [FollowerCommits, AsyncStorage],
        // The leader may have lost entries that it has sent.
        [ResumesLeadership, AsyncStorage],
        // The leader's lease knows nothing of these elections.
        [LeaseFromAppends, PriorityTakeover],
        [LeaseFromAppends, TermlessTimeoutNow],
        [LeaseFromAppends, ResumesLeadership],
        // The leader would take back its resignation.
        [AnnouncesResignation, ResumesLeadership],
    ]
};

/// A random set of variants that are safe together. Small sets are as likely as large ones.
pub(super) fn draw_combination(seed: u64) -> Vec<Variant> {
    let mut shuffled = ALL.to_vec();
    shuffled.sort_by_key(|variant| mix(seed, variant.bit()));
    shuffled.truncate(2 + mix(seed, 0) as usize % (ALL.len() / 2));
    let mut variants = Vec::new();
    for variant in shuffled {
        let conflicts = |other: &Variant| {
            CONFLICTS.contains(&[variant, *other]) || CONFLICTS.contains(&[*other, variant])
        };
        if !variants.iter().any(conflicts) {
            variants.push(variant);
        }
    }
    variants
}

thread_local! {
    /// A bitmask of the variants that have made a node behave differently from the paper. The mask is
    /// stored outside the nodes, so that it survives node crashes.
    pub(super) static EXERCISED_VARIANTS: Cell<u64> = const { Cell::new(0) };
}

impl Variant {
    pub(super) fn bit(self) -> u64 {
        1 << self as u8
    }

    /// The waivers that the manual's table lists for this design.
    pub(super) fn waivers(self) -> &'static [Property] {
        if self == Self::PriorityTakeover {
            &[Property::StaysWithLeader, Property::PreVoteByTheRule]
        } else {
            &[]
        }
    }

    /// Marks this variant as exercised if `deviates_from_paper` is true, which means that the node is doing something
    /// that a node following the Raft paper would not do.
    pub(super) fn record_deviation_if(self, deviates_from_paper: bool) {
        if deviates_from_paper {
            EXERCISED_VARIANTS.set(EXERCISED_VARIANTS.get() | self.bit());
        }
    }
}
