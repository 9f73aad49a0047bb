//! The decisions of figure 2 as a table of small pure functions, each with its section of the paper.
//!
//! The node calls the functions of the table that it was given. [`Rules::PAPER`] holds the paper's
//! rules. To plant a bug, replace one function in the table; the node needs no change. That is why a
//! [`View`] exposes more than the paper's rules need. A rule returns a decision and has no side effects.

mod check_quorum;
mod membership;
mod pre_vote;
mod reads;
mod snapshots;
mod transfer;

pub use check_quorum::*;
pub use membership::*;
pub use pre_vote::*;
pub use reads::*;
pub use snapshots::*;
pub use transfer::*;

use core::{fmt, ptr};

use crate::features::{Features, Lease, Time};
use crate::members::{IndexedMembers, Members, NodeSet};
use crate::message::{Body, Extension, Message, Verdict};
use crate::progress::{PartialSnapshot, Progress};
use crate::quorum;
use crate::state::State;
use crate::types::{Index, NodeId, Role, Snapshot, Term};

/// The inputs of a rule that decides how to handle a message: the message, its sender and the
/// receiver's state.
#[derive(Debug)]
pub struct View<'a, C> {
    /// The receiver's state at this point of the step.
    pub state: &'a State<C>,
    /// The sender, which is another voter.
    pub from: NodeId,
    /// The message.
    pub message: &'a Message<'a, C>,
    /// The last index that is durable on the receiver's own disk.
    pub durable_index: Index,
}

/// The change that an AppendEntries makes to a follower's log: which entries are written, and where.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Splice {
    /// The first index that changes. It is above the snapshot and at most one past the end of the log.
    pub from: Index,
    /// The number of entries at the start of the message that the log already has.
    pub skip: usize,
    /// Whether existing log entries after the new ones are kept. The paper deletes them (figure 2).
    pub keep_tail: bool,
}

/// A leader's response to a rejected AppendEntries: how far it backtracks nextIndex.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackUp {
    /// The new nextIndex for the node that rejected.
    pub next_index: Index,
    /// The index after which the leader truncates its own log. `None` in the paper: a leader only appends (§5.3).
    pub cut_log_to: Option<Index>,
}

/// The table of decisions. A function of the same name in this module implements and documents the paper's rule. The
/// shortest rules are written out in [`Rules::PAPER`].
pub struct Rules<C> {
    /// Returns true if the receiver enters the term of this message. Called first for every message.
    pub adopt_term: fn(&View<'_, C>) -> bool,
    /// Returns the `voted_for` that a node keeps when it becomes or remains a follower in the given term.
    pub remembered_vote: fn(&State<C>, Term) -> Option<NodeId>,
    /// Returns true if terms and earlier votes allow this vote. The node grants the vote only if `log_up_to_date` also
    /// returns true.
    pub grant_vote: fn(&View<'_, C>) -> bool,
    /// Returns true if the candidate's log is at least as up-to-date as the receiver's.
    pub log_up_to_date: fn(&View<'_, C>) -> bool,
    /// Returns true if the candidate counts the vote in this reply.
    pub admit_vote: fn(&View<'_, C>) -> bool,
    /// Returns how many votes elect a leader, for this number of voters.
    pub election_quorum: fn(usize) -> usize,
    /// Returns how many nodes must store an entry for it to commit, for this number of voters.
    pub commit_quorum: fn(usize) -> usize,
    /// Returns true if the sender of this request is the leader of the current term.
    pub heed_leader: fn(&View<'_, C>) -> bool,
    /// Returns true if the log agrees with this AppendEntries at `prev_log_index`. It cannot allow a gap: the node
    /// rejects a request whose `prev_log_index` is after the end of its log, whatever this function returns.
    pub previous_matches: fn(&View<'_, C>) -> bool,
    /// Returns how the entries of this AppendEntries change the log; `None` if they change nothing.
    pub splice: fn(&View<'_, C>) -> Option<Splice>,
    /// Returns how this snapshot changes a follower's log; `None` if the follower does not need it.
    pub install: fn(&View<'_, C>) -> Option<Install>,
    /// Returns the number of chunks received for this snapshot. The second argument is the partial
    /// snapshot that the follower holds.
    pub arrived: fn(&View<'_, C>, Option<&PartialSnapshot>) -> u32,
    /// Returns the snapshot chunk that the leader sends next, given how many chunks it assumed the
    /// follower had, and how many the follower reports.
    pub resume_at: fn(u32, u32) -> u32,
    /// Returns the last index that a new snapshot of this node covers.
    pub snapshot_up_to: fn(&State<C>) -> Index,
    /// Returns a follower's commit index after this AppendEntries.
    pub follower_commit: fn(&View<'_, C>) -> Index,
    /// Returns true if a leader may commit this index, which a quorum holds.
    pub commits_by_counting: fn(&State<C>, Index) -> bool,
    /// Returns the matchIndex that a leader counts for itself in the commit quorum. The second argument
    /// is its last durable index.
    pub own_match_index: fn(&State<C>, Index) -> Index,
    /// Returns true if a leader handles this reply to an AppendEntries or an InstallSnapshot.
    pub heeds_answer: fn(&View<'_, C>) -> bool,
    /// Returns the follower's matchIndex according to this successful reply.
    pub acknowledged: fn(&View<'_, C>) -> Index,
    /// Returns the follower's new nextIndex after this rejection.
    pub back_up: fn(&View<'_, C>) -> BackUp,
    /// Returns true if this request restarts the receiver's election timer. The second argument says whether the
    /// receiver has just granted its vote.
    pub resets_timer: fn(&View<'_, C>, bool) -> bool,
    /// Returns true if the receiver grants this PreVote. The second argument is whether it has an active
    /// leader.
    pub grant_pre_vote: fn(&View<'_, C>, bool) -> bool,
    /// Returns true if a pre-vote reply counts. The second argument lists the nodes already counted.
    pub admit_pre_vote: fn(&View<'_, C>, &[NodeId]) -> bool,
    /// Returns true if the receiver ignores this message as a disruptive vote request. The second
    /// argument is whether it has an active leader.
    pub ignores_candidate: fn(&View<'_, C>, bool) -> bool,
    /// Returns true if a node that has just started must assume recent contact with a leader.
    pub heard_before: fn(&Features) -> bool,
    /// Returns true if a peer counts as active, given the time of the last contact, the current time and
    /// the timeout.
    pub is_in_touch: fn(Time, Time, Time) -> bool,
    /// CheckQuorum: returns true if a leader may remain leader, given the number of active voters (itself
    /// included) and the total number of voters.
    pub leads_on: fn(usize, usize) -> bool,
    /// Returns true if the transfer target has caught up, given its progress and the leader's last index.
    pub may_take_over: fn(&Progress, Index) -> bool,
    /// Returns true if a transfer is aborted, given the elapsed time and the max election timeout.
    pub gives_transfer_up: fn(Time, Time) -> bool,
    /// Returns true if the receiver obeys this TimeoutNow.
    pub obeys_timeout_now: fn(&View<'_, C>) -> bool,
    /// Returns true if the leader's state is current enough to serve a read once leadership is confirmed.
    pub may_read: fn(&State<C>) -> bool,
    /// Returns true if this heartbeat reply confirms leadership for the given round.
    pub confirms: fn(&View<'_, C>, u64) -> bool,
    /// Returns the size of a read quorum, including the leader, for this number of voters.
    pub read_quorum: fn(usize) -> usize,
    /// Returns the time at which a lease expires.
    pub lease_until: fn(&Lease) -> Time,
    /// Returns true if a leader may start a membership change.
    pub may_change: fn(&State<C>) -> bool,
    /// Returns true if a learner with this progress may be promoted. The second argument is the commit
    /// index, or the target of its catch-up round (thesis §4.2.1).
    pub has_caught_up: fn(&Progress, Index) -> bool,
    /// Returns the voter sets that each need a quorum. The second is empty unless the configuration is joint.
    pub electorates: fn(&Members) -> [NodeSet; 2],
    /// Returns true if a leader may go from its joint configuration to the new one.
    pub leaves_joint: fn(&State<C>) -> bool,
    /// Returns true if a leader steps down, because it is no longer a member.
    pub retires: fn(&State<C>) -> bool,
    /// Returns true if the configurations from this index on are rolled back when their entries are replaced.
    pub takes_back: fn(&State<C>, Index) -> bool,
    /// Returns the active configuration, given the node's known configurations in log order.
    pub in_force: fn(&State<C>, &[IndexedMembers]) -> IndexedMembers,
    /// Returns true if a node may start an election. The second argument is the last configuration that
    /// it knows to be committed, and all later ones.
    pub may_stand: fn(&State<C>, &[IndexedMembers]) -> bool,
    /// Returns true if the node's heartbeat reply counts toward a read quorum of the given voters.
    pub counts_for_reads: fn(&Members, NodeSet, NodeId) -> bool,
    /// Returns the time from which a lease is measured if its heartbeat was resent, given the times of
    /// the first and the latest send.
    pub round_start: fn(Time, Time) -> Time,
    /// Returns true if a node that has requested pre-votes still counts the replies.
    pub awaits_pre_votes: fn(&State<C>) -> bool,
    /// Returns true if the change to the node's current configuration is complete.
    pub change_is_complete: fn(&State<C>) -> bool,
    /// The snapshot timeout, in heartbeats: how long after a follower's last reply the leader keeps the
    /// snapshot that it is sending, and the entries after it.
    pub snapshot_patience: u32,
    /// With flow control: whether a heartbeat repeats the unacknowledged entries.
    pub heartbeat_repeats_entries: bool,
    /// With flow control: whether a heartbeat repeats the first unacknowledged chunk.
    pub heartbeat_repeats_chunk: bool,
    /// With flow control: returns true if a leader keeps entries for a follower, given whether that is catching up from
    /// a snapshot, and whether it has replied lately.
    pub retains_entries: fn(bool, bool) -> bool,
    /// Returns the nodes to which a node sends after its configuration was rolled back, given the members of the
    /// restored configuration, and those of the removed one.
    pub peers_after_rollback: fn(NodeSet, NodeSet) -> NodeSet,
    /// Returns the snapshot that a node sends to others after an install that kept the end of its log, given the
    /// installed snapshot and the one that it replaces.
    pub snapshot_after_install: fn(Snapshot, Snapshot) -> Snapshot,
    /// Returns true if a node may vote for a log that ends at the first position, given the position at which the
    /// leader's log ended when the node was admitted.
    pub may_vote_for: fn((Term, Index), (Term, Index)) -> bool,
    /// Returns true if a node starts an election only with a log for which it may vote, given whether this is a transfer.
    pub checks_own_log: fn(bool) -> bool,
    /// Whether a leader ignores the rejection of an index that its log does not have.
    pub ignores_rejections_beyond_log: bool,
    /// With flow control: whether a leader stops resending at every rejection once heartbeats may be overtaking its entries.
    pub waits_for_entries_in_flight: bool,
    /// With flow control: whether a node that knows of a committed entry requires its term, and not only its index.
    pub requires_committed_term: bool,
    /// With flow control: whether a follower that lacks entries waits longer after each election that it has started in vain.
    pub awaits_slow_leader: bool,
    /// Whether a learner that has finished a catch-up round is refused if it has fallen far behind since.
    pub limits_learner_lag: bool,
    /// Whether a node that starts no election still forgets its leader when its election timer fires.
    pub forgets_silent_leader: bool,
}

impl<C> Rules<C> {
    /// The correct rules, as specified in the Raft paper and Ongaro's thesis.
    pub const PAPER: Self = Self {
        adopt_term,
        remembered_vote,
        grant_vote,
        log_up_to_date,
        admit_vote,
        election_quorum: quorum::majority,
        commit_quorum: quorum::majority,
        heed_leader,
        previous_matches,
        splice,
        install,
        arrived,
        resume_at,
        snapshot_up_to,
        follower_commit,
        commits_by_counting,
        own_match_index,
        heeds_answer,
        acknowledged,
        back_up,
        resets_timer,
        grant_pre_vote,
        admit_pre_vote,
        ignores_candidate,
        heard_before,
        is_in_touch,
        leads_on,
        may_take_over,
        gives_transfer_up,
        obeys_timeout_now,
        may_read,
        confirms,
        read_quorum: quorum::majority,
        lease_until,
        may_change,
        has_caught_up,
        electorates,
        leaves_joint,
        retires,
        takes_back,
        in_force,
        may_stand,
        counts_for_reads,
        round_start,
        awaits_pre_votes,
        change_is_complete,
        snapshot_patience: 10,
        heartbeat_repeats_entries: false,
        heartbeat_repeats_chunk: false,
        // A follower is silent for as long as it restores a snapshot.
        retains_entries: |is_catching_up, is_responsive| is_catching_up || is_responsive,
        peers_after_rollback: |restored, _| restored,
        snapshot_after_install: |installed, _| installed,
        // An earlier node with this ID may have acknowledged any entry of that log (§5.4.1).
        may_vote_for: |candidate_log, log_at_admission| candidate_log >= log_at_admission,
        // The leader has checked its target's log, but a late TimeoutNow can reach the target's replacement.
        checks_own_log: |_| true,
        ignores_rejections_beyond_log: true,
        waits_for_entries_in_flight: true,
        requires_committed_term: true,
        awaits_slow_leader: true,
        limits_learner_lag: true,
        forgets_silent_leader: true,
    };

    /// The names of the rules in which this table differs from another one. Both must be copies of one table in which some
    /// rules were replaced; functions are compared by their addresses.
    pub fn differing_rules(&self, other: &Self) -> impl Iterator<Item = &'static str> {
        macro_rules! compared {
            (functions: $($function:ident)*; values: $($value:ident)*) => {{
                let Self { $($function,)* $($value,)* } = *self;
                [
                    $((stringify!($function), ptr::fn_addr_eq($function, other.$function)),)*
                    $((stringify!($value), $value == other.$value),)*
                ]
            }};
        }
        let rules = compared! {
            functions:
            adopt_term remembered_vote grant_vote log_up_to_date admit_vote election_quorum commit_quorum heed_leader
            previous_matches splice install arrived resume_at snapshot_up_to follower_commit commits_by_counting
            own_match_index heeds_answer acknowledged back_up resets_timer grant_pre_vote admit_pre_vote ignores_candidate
            heard_before is_in_touch leads_on may_take_over gives_transfer_up obeys_timeout_now may_read confirms
            read_quorum lease_until may_change has_caught_up electorates leaves_joint retires takes_back in_force
            may_stand counts_for_reads round_start awaits_pre_votes change_is_complete retains_entries
            peers_after_rollback snapshot_after_install may_vote_for checks_own_log;
            values:
            snapshot_patience heartbeat_repeats_entries heartbeat_repeats_chunk ignores_rejections_beyond_log
            waits_for_entries_in_flight requires_committed_term awaits_slow_leader limits_learner_lag
            forgets_silent_leader
        };
        rules.into_iter().filter(|(_, is_same)| !is_same).map(|(name, _)| name)
    }
}

// Written by hand, because a derive would require `C: Clone` and `C: Copy`.
impl<C> Clone for Rules<C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for Rules<C> {}

impl<C> fmt::Debug for Rules<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rules").finish_non_exhaustive()
    }
}

/// §5.1: if a request or a reply has a higher term, the receiver enters this term as a follower. A PreVote changes nothing
/// (thesis §9.6).
#[must_use]
pub fn adopt_term<C>(view: &View<'_, C>) -> bool {
    view.message.term > view.state.current_term
        && !matches!(view.message.body, Body::Extension(Extension::PreVote { .. }))
}

/// §5.2: a vote is valid for one term. A node has no vote in a newer term, and never forgets its vote within a term.
#[must_use]
pub fn remembered_vote<C>(state: &State<C>, term: Term) -> Option<NodeId> {
    if term > state.current_term { None } else { state.voted_for }
}

/// Figure 2, RequestVote: a node denies its vote if the candidate's term is stale, or if it has voted
/// for another candidate in this term. A newer term has already been adopted at this point.
#[must_use]
pub fn grant_vote<C>(view: &View<'_, C>) -> bool {
    // Granting the same candidate again is safe, and covers a duplicated request or a lost reply.
    let can_vote = view.state.voted_for.is_none_or(|vote| vote == view.from);
    view.message.term == view.state.current_term && can_vote
}

/// §5.4.1: the log whose last entry has the later term is more up-to-date. If the last terms are equal, the longer log
/// is.
#[must_use]
pub fn log_up_to_date<C>(view: &View<'_, C>) -> bool {
    let log = &view.state.log;
    // Tuples compare lexicographically: by last term first, then by length.
    let own_last_entry = (log.last_term(), log.last_index());
    view.message
        .body
        .candidate_log()
        .is_some_and(|candidate_last_entry| candidate_last_entry >= own_last_entry)
}

/// §5.2: a candidate counts the nodes that voted for it in its current term, each of them once.
#[must_use]
pub fn admit_vote<C>(view: &View<'_, C>) -> bool {
    let state = view.state;
    matches!(view.message.body, Body::RequestVoteReply { granted: true })
        && state.role == Role::Candidate
        && view.message.term == state.current_term
        && !state.votes.contains(&view.from)
}

/// §5.1: a request with a stale term is rejected.
#[must_use]
pub fn heed_leader<C>(view: &View<'_, C>) -> bool {
    view.message.term >= view.state.current_term
}

/// §5.3, the consistency check: the log has an entry at `prev_log_index` with the term `prev_log_term`. By induction,
/// the logs are then equal up to this index.
#[must_use]
pub fn previous_matches<C>(view: &View<'_, C>) -> bool {
    let Body::AppendEntries { prev_log_index, prev_log_term, .. } = view.message.body else { return false };
    view.state.log.matches_term(prev_log_index, prev_log_term)
}

/// Figure 2, AppendEntries: if an existing entry conflicts with a new one, it is deleted with all entries after it.
/// Entries that the log does not have are appended. Entries that it already has stay, and so do the entries after them,
/// because the request may be short, late or repeated. The log has all entries that its snapshot covers.
#[must_use]
pub fn splice<C>(view: &View<'_, C>) -> Option<Splice> {
    let Body::AppendEntries { prev_log_index, entries, .. } = view.message.body else { return None };
    let log = &view.state.log;
    let snapshot_index = log.snapshot().last_index;
    let has_entry =
        |(index, term): (Index, Term)| index <= snapshot_index || log.term_at(index) == Some(term);
    let terms = entries.iter().map(|entry| entry.term);
    let matching_entry_count = (prev_log_index + 1..).zip(terms).position(|entry| !has_entry(entry))?;
    Some(Splice {
        from: prev_log_index + 1 + matching_entry_count as Index,
        skip: matching_entry_count,
        keep_tail: false,
    })
}

/// Figure 2, AppendEntries: a follower adopts the leader's commit index only up to the last entry that
/// this request has verified, because later entries may be from another leader. It never decreases.
#[must_use]
pub fn follower_commit<C>(view: &View<'_, C>) -> Index {
    let commit_index = view.state.commit_index;
    let Body::AppendEntries { prev_log_index, entries, leader_commit, .. } = view.message.body else {
        return commit_index;
    };
    commit_index.max(leader_commit.min(prev_log_index + entries.len() as Index))
}

/// §5.4.2: a leader commits only entries of its own term by counting replicas. Earlier entries are
/// committed indirectly with them. Figure 8 shows why.
#[must_use]
pub fn commits_by_counting<C>(state: &State<C>, index: Index) -> bool {
    state.log.term_at(index) == Some(state.current_term)
}

/// thesis §10.2.1: a leader may send entries that its own disk does not hold yet, but it does not count its own copy of
/// them.
#[must_use]
pub fn own_match_index<C>(_state: &State<C>, durable_index: Index) -> Index {
    durable_index
}

/// §5.1: a reply from an earlier term is ignored, because it may refer to a different log.
#[must_use]
pub fn heeds_answer<C>(view: &View<'_, C>) -> bool {
    view.message.term == view.state.current_term
}

/// Figure 2, rules for leaders: matchIndex becomes the last index of the accepted request, which the reply repeats. The
/// leader's log may be longer by now.
#[must_use]
pub fn acknowledged<C>(view: &View<'_, C>) -> Index {
    match view.message.body {
        Body::AppendEntriesReply(Verdict::Accepted { match_index }) => match_index,
        Body::AppendEntriesReply(Verdict::Rejected { .. })
        | Body::AppendEntries { .. }
        | Body::InstallSnapshot(_)
        | Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::Extension(_) => 0,
    }
}

/// §5.3: after a rejection, the leader lowers nextIndex and tries again. It uses the paper's optimisation and skips the
/// whole conflicting term at once. If the leader has entries of that term before the conflict, the logs may agree up to
/// the last of these. If not, it skips all entries of the term. Whatever the reply says, the new nextIndex is not above
/// the rejected index, and stays above matchIndex.
#[must_use]
pub fn back_up<C>(view: &View<'_, C>) -> BackUp {
    let progress = view.state.progress(view.from);
    let (match_index, next_index) =
        progress.map_or((0, 1), |progress| (progress.match_index, progress.next_index));
    let Body::AppendEntriesReply(Verdict::Rejected { prev_log_index, conflict_term, conflict_index }) =
        view.message.body
    else {
        return BackUp { next_index, cut_log_to: None };
    };
    let last_index_of_conflict_term = conflict_term.and_then(|term| view.state.log.last_index_of(term));
    let next_index_hint = match last_index_of_conflict_term {
        // The leader also has entries of the conflicting term, so the logs may match up to its last one.
        Some(index) if index < prev_log_index => index + 1,
        // Otherwise skip the whole conflicting term, or go to the end of the follower's log.
        Some(_) | None => conflict_index,
    };
    // Clamp the hint: the retry must start before the rejected request, but after matchIndex.
    BackUp { next_index: next_index_hint.min(prev_log_index).max(match_index + 1), cut_log_to: None }
}

/// §5.2: a node resets its election timer when it hears from the current leader or grants a vote.
/// Other messages, such as requests with a stale term, must not delay its election.
#[must_use]
pub fn resets_timer<C>(view: &View<'_, C>, granted: bool) -> bool {
    let is_from_leader = matches!(
        view.message.body,
        Body::AppendEntries { .. } | Body::InstallSnapshot(_) | Body::Extension(Extension::Heartbeat { .. })
    );
    granted || is_from_leader && view.message.term == view.state.current_term
}
