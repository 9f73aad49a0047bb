//! Lists the safe variations of the Raft algorithm, and records which variations have actually made a
//! node behave differently from the paper during a test.

use std::cell::Cell;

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

    /// Marks this variant as exercised if `deviates_from_paper` is true, which means that the node is doing something
    /// that a node following the Raft paper would not do.
    pub(super) fn record_deviation_if(self, deviates_from_paper: bool) {
        if deviates_from_paper {
            EXERCISED_VARIANTS.set(EXERCISED_VARIANTS.get() | self.bit());
        }
    }
}
