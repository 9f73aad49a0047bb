//! The correct variants, and a record of which ones have departed from the textbook algorithm.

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
    /// A pre-vote request and its grant carry the next term.
    FutureTermPreVote,
    /// A follower overwrites its vote with the leader of the term.
    VoteRecordsLeader,
    /// A restarted leader continues in the same term.
    ResumesLeadership,
    /// A new leader appends no no-op.
    NoInitialEntry,
    /// An entry from an earlier term is committed once every voter stores it.
    CommitsWhenAllStore,
    /// A leader adopts a follower's higher commit index.
    CommitFromFollowers,
    /// A leader publishes a commit some time after it has counted the quorum.
    DeferredCommit,
    /// Entries are applied in the background, and the leader reads at its applied index.
    BackgroundApply,
    /// A leader advances nextIndex when it sends.
    Pipelining,
    /// Heartbeats are separate messages without a log check.
    BareHeartbeats,
    /// A follower truncates in one step, and reverts its configuration and appends in a later one.
    SeparateTruncation,
    /// A follower forwards writes, and replies when it applies them.
    ForwardedWrites,
    /// Followers and learners serve reads at an index that they get from the leader.
    FollowerReads,
    /// A new leader confirms reads before its first commit, and serves them at its no-op.
    ReadsAtInitialEntry,
    /// Half of an even number of voters confirm a read, because the other half cannot elect a leader.
    HalfConfirmsReads,
    /// Every acknowledged AppendEntries extends the lease.
    LeaseFromAppends,
    /// A configuration takes effect when it is committed.
    ConfigurationOnCommit,
    /// A new voter first joins as a learner.
    LearnerFirst,
    /// A leader that is demoted to learner keeps leading.
    LearnerLeads,
    /// A removed leader sends TimeoutNow as it steps down.
    TransferOnRemoval,
    /// TimeoutNow has no term, so a stale one is obeyed.
    TermlessTimeoutNow,
    /// A leader steps down as soon as it sends TimeoutNow.
    StepsDownOnTransfer,
    /// Entries that the snapshot covers stay in memory for slow followers.
    TrailingLog,
    /// A leader sends its current state, which it never persists, instead of its stored snapshot.
    SnapshotOnDemand,
}

thread_local! {
    /// The variants that have deviated, as a set. It is outside the nodes so that it survives their crashes.
    pub(super) static DEVIATED: Cell<u64> = const { Cell::new(0) };
}

impl Variant {
    pub(super) fn bit(self) -> u64 {
        1 << self as u8
    }

    /// Records a deviation if `differs`: the node does something that a textbook node would not do.
    pub(super) fn record_deviation_if(self, differs: bool) {
        if differs {
            DEVIATED.set(DEVIATED.get() | self.bit());
        }
    }
}
