//! Formats each structured statement in a violation report as an English sentence.

use crate::ExactDuration;
use crate::finding::statement::{Changed, Effect, Evidence, Statement};
use crate::membership::DisplayNodeSet;
use crate::observe::Role;
use crate::operation::{DisplayValue, Operation};
use crate::types::{Command, Entry};
use std::fmt;

/// The endings of the sentences about a system that breaks its claim to detect lost state.
const AFTER_WIPE: &str = ", although it is a voter that lost its disk";
const AFTER_RESTORE: &str = ", which saw state that its restored disk lacks";
const WITHOUT_LOSS: &str = ", although its disk is intact and has reported no error";

const STALE_REPLY: &str = ", before that entry existed";
const UNACKNOWLEDGED: &str = " has not acknowledged in this term";

/// The endings of the sentences about the rules of figure 2.
const NOT_LEADING: &str = ", although it does not lead that term";
const BEYOND_LOG: &str = ", which is beyond its own log";
const STALE_REQUEST: &str = ", which it must reject";
const EARLY_ELECTION: &str = ", before an election timeout could elapse";
const STILL_LEADING: &str = ", although it leads and its followers answer";
const SILENCE: &str = " in which its leader sent it nothing";
const SAVED_SILENCE: &str = " in which its leader sent nothing";
const OTHER_ENTRY: &str = ", whose log does not have that entry";
const OUTDATED_CANDIDATE: &str = ", which is more up to date";

/// Returns a heading for a violation with this sentence, if its property's heading would mislead. Saved
/// failures and failure groups keep only sentences, so the heading cannot be derived from a [`Statement`].
#[must_use]
pub fn specific_heading(sentence: &str) -> Option<&'static str> {
    let headings = [
        (AFTER_WIPE, "voter kept running after losing its disk"),
        (AFTER_RESTORE, "node kept running with an outdated disk"),
        (WITHOUT_LOSS, "node halted although its disk is intact"),
        (STALE_REPLY, "reply from an earlier term counted"),
        (UNACKNOWLEDGED, "matchIndex without an acknowledgement"),
        (NOT_LEADING, "entries sent by a node that does not lead"),
        (BEYOND_LOG, "AppendEntries starts beyond the leader's log"),
        (STALE_REQUEST, "entries from a deposed leader accepted"),
        (EARLY_ELECTION, "election just after hearing from the leader"),
        (STILL_LEADING, "leader started an election"),
        (SILENCE, "leader sent no heartbeats"),
        (SAVED_SILENCE, "leader sent no heartbeats"),
        (OTHER_ENTRY, "acknowledged entry differs from the leader's"),
        (OUTDATED_CANDIDATE, "vote for a candidate with an outdated log"),
    ];
    headings.into_iter().find(|(ending, _)| sentence.ends_with(ending)).map(|(_, heading)| heading)
}

impl fmt::Display for Evidence {
    #[expect(clippy::too_many_lines, reason = "one arm for each sentence, all in one place")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Statement::*;
        let node = self.at.node;
        match self.says {
            Leads { term } => write!(f, "{node} is leader of term {term}"),
            LeadsWithLog { term, last } => {
                write!(f, "{node} is leader of term {term} with last log index {last}")
            }
            LeadsWithout { term, index, other: true } => {
                write!(
                    f,
                    "{node} is leader of term {term} without committed entry {index} (its log conflicts)"
                )
            }
            LeadsWithout { term, index, other: false } => {
                write!(
                    f,
                    "{node} is leader of term {term} without committed entry {index} (its log is too short)"
                )
            }
            LeaderCommitted { term, index, of } => {
                write!(f, "{node}, leader of term {term}, advanced commitIndex to entry {index} (term {of})")
            }
            NeedsVotes { term, quorum, voters } => {
                write!(f, "{node} became leader of term {term}, which requires {quorum} of {voters} votes")
            }
            GrantedBy { term, nodes } => {
                write!(f, "{node} has votes for term {term} only from {}", DisplayNodeSet(nodes))
            }
            LastHeard { term, peer } => write!(f, "{node}, leader of term {term}, last heard from {peer}"),
            LeadsUnheard { term, since, waited, promised } => write!(
                f,
                "{node} is still leader of term {term} after {} without hearing from a quorum (heard \
                 from {}); its CheckQuorum limit is {}",
                ExactDuration(waited),
                if since == 0 {
                    "none of the voters it needs".to_owned()
                } else {
                    DisplayNodeSet(since).to_string()
                },
                ExactDuration(promised)
            ),
            Voted { candidate, term } => write!(f, "{node} voted for {candidate} in term {term}"),
            InTerm { term } => write!(f, "{node} is in term {term}"),
            SentTerm { term } => write!(f, "{node} sent a message with term {term} before it restarted"),
            StoredTerm { term } => write!(f, "{node} persisted term {term} before it restarted"),
            Sent { kind, term, to } => write!(f, "{node} sent {} with term {term} to {to}", kind.name()),
            Acknowledged { index, to } => write!(f, "{node} acknowledged entry {index} to {to}"),

            Holds { index, entry: Entry { term, command }, after_others } => {
                let prefix_note = if after_others { ", but its earlier entries differ" } else { "" };
                write!(f, "{node} has {} at index {index} (term {term}){prefix_note}", CommandName(command))
            }
            KeptOnDisk { index, entry: Entry { term, command } } => write!(
                f,
                "{node}'s disk has {} at index {index} (term {term}) in a different log, which a restart would load",
                CommandName(command)
            ),
            Committed { index } => write!(f, "{node} committed index {index}"),
            CommittedDurably { index } => {
                write!(f, "{node} committed index {index} while it was durable on a quorum")
            }
            CommittedIn { index, term } => write!(f, "{node} committed index {index} in term {term}"),
            HadCommitted { index } => write!(f, "{node}'s commitIndex was {index}"),
            WasCommitted { index } => write!(f, "entry {index} was committed"),
            ChangedOwnLog { from } => {
                write!(f, "{node} removed or overwrote its entries from index {from} while still leader")
            }
            CommitIndex { index } => write!(f, "{node}'s commitIndex is {index}"),
            AppliedUpTo { index } => write!(f, "{node}'s lastApplied is {index}"),
            HadApplied { index } => write!(f, "{node} had applied entries up to index {index}"),
            LogUpTo { last } => write!(f, "{node}'s last log index is {last}"),
            MatchIndex { term, index, peer } => {
                write!(f, "{node}, leader of term {term}, has matchIndex {index} for {peer}")
            }
            CountedStaleReply { peer, reply_term, index, entry_term } => write!(
                f,
                "{node} advanced matchIndex for {peer} to entry {index} (term {entry_term}) on a reply from term {reply_term}{STALE_REPLY}"
            ),
            UnacknowledgedMatch { peer, term, index } => write!(
                f,
                "{node}, leader of term {term}, has matchIndex {index} for {peer}, which {peer}{UNACKNOWLEDGED}"
            ),
            VotedAsLeader { candidate, is_pre_vote } => {
                let vote = if is_pre_vote { "pre-vote" } else { "vote" };
                write!(
                    f,
                    "{node} granted {candidate} a {vote}, although it was leader and still had its quorum"
                )
            }
            NextIndex { term, index, peer } => {
                write!(
                    f,
                    "{node}, leader of term {term}, has nextIndex {index} for {peer}; it must \
                     exceed matchIndex"
                )
            }

            DiskHolds { term, vote: Some(vote) } => {
                write!(f, "{node} has persisted term {term} and a vote for {vote}")
            }
            DiskHolds { term, vote: None } => write!(f, "{node} has persisted term {term} and no vote"),
            DiskLacks { index, other: true } => {
                write!(f, "{node}'s durable log differs from its in-memory log at or before index {index}")
            }
            DiskLacks { index, other: false } => write!(f, "{node} has not persisted entry {index}"),
            DurableOn { index, disks, nodes } => {
                write!(f, "entry {index} is durable on {disks} of {nodes} voters")
            }
            DiskReplaced { from, index, disks, nodes } => write!(
                f,
                "{node}'s durable log was truncated or overwritten from index {from}, leaving entry \
                 {index} on {disks} of {nodes} voters"
            ),

            Applied { index, command, then: effect } => {
                write!(f, "{node} applied {} at index {index}", CommandName(command))?;
                match effect {
                    Effect::Untold => Ok(()),
                    Effect::Result(result) => write!(f, " with result {}", DisplayValue(result)),
                    Effect::ChangedAgain(result) => {
                        write!(
                            f,
                            " with result {}; the duplicate changed the state again",
                            DisplayValue(result)
                        )
                    }
                    Effect::State(hash) => write!(f, " (state hash {hash:016x})"),
                    Effect::SameState(hash) => write!(f, " without changing its state (hash {hash:016x})"),
                }
            }
            WritesSnapshot { index } => write!(f, "{node} wrote a snapshot with last index {index}"),
            RestoresSnapshot { index } => write!(f, "{node} restored a snapshot with last index {index}"),
            SnapshotState { applied } => write!(f, "the snapshot contains the state at index {applied}"),
            OtherSnapshotState { index, was, is } => write!(
                f,
                "{node}'s state hash at index {index} was {was:016x}, but the snapshot's is {is:016x}"
            ),

            AnsweredAsOf { command, index } => {
                write!(f, "{node} acknowledged {command} (index {index}) to the client")
            }
            Answered { command, operation, result, undecided } => {
                let undecided_note = " (linearizability undecided: the search reached its limit)";
                let note = if undecided { undecided_note } else { "" };
                match (operation, result) {
                    (Operation::Put { .. }, 0) => {
                        write!(f, "{command} ({operation}) was acknowledged by {node}{note}")
                    }
                    _ => write!(
                        f,
                        "{command} ({operation}) returned {} from {node}{note}",
                        DisplayValue(result)
                    ),
                }
            }
            Asked { command, operation } => {
                write!(f, "{command} ({operation}) was invoked and got no response")
            }
            AskedOnly { command, operation } => {
                let prefix = if operation.is_read() { "" } else { "possible lost write: " };
                write!(f, "{prefix}{command} ({operation}) completed before any node applied it")
            }
            NobodyAsked { command } => write!(f, "no client sent {command}"),
            AppliedUnasked { command } => write!(f, "{node} applied {command}"),
            AnsweredUnasked { command } => write!(f, "{node} replied to {command}"),
            ReadAhead { index } => {
                write!(f, "the read was served at index {index}, which no node had applied")
            }
            DoneBefore { index } => {
                write!(f, "stale read: an operation at index {index} completed before the read began")
            }
            CommittedBefore { index, command } => {
                write!(f, "{node} committed index {index} before read {command} began")
            }
            ReadAsOf { command, index } => {
                write!(f, "stale read: {node} served {command} from its local state at index {index}")
            }
            ReadTooOld { command, operation, done, read_at } => write!(
                f,
                "stale read: the read was served at index {read_at}, but began after {command} \
                 ({operation}) completed at index {done}"
            ),
            KeyIs { key, value, index } => write!(
                f,
                "wrong value read: k{key} is {} at index {index}, where the read was served",
                DisplayValue(value)
            ),
            LogAnswers { command, operation, result, index } => {
                write!(
                    f,
                    "wrong result: {command} ({operation}) must return {} at index {index}",
                    DisplayValue(result)
                )
            }
            NoOrder { key, value } => {
                write!(
                    f,
                    "these operations have no linearization (k{key} was {} where the search stopped)",
                    DisplayValue(value)
                )
            }

            ReportedOther { index } => {
                write!(f, "{node} did not report a change to its log at index {index} (check changed_from)")
            }
            ReportedUpTo { index } => {
                write!(f, "{node}'s reported log changes end at index {index} (check changed_from)")
            }
            DiskUpTo { index } => write!(f, "{node}'s durable log ends at index {index}"),
            RecoveredOther { last } => {
                write!(f, "{node} started with a different log, ending at index {last}")
            }
            FollowedUpTo { index } => write!(f, "{node}'s last log index was {index}"),
            ReportedTooFar { last } => {
                write!(f, "{node} reports an implausibly high last log index, {last}")
            }
            HasSnapshot { index, term } => {
                write!(f, "{node} has a snapshot ending at entry {index} (term {term})")
            }
            NoSuchEntry => f.write_str("no log has an entry with that index and term"),

            HandledPreVote { from } => write!(f, "{node} received a PreVote request from {from}"),
            Changed(change) => write!(f, "{node} {change} while handling it"),
            AskedWithLog { index: 0, .. } => write!(f, "{node} requested a pre-vote with an empty log"),
            AskedWithLog { term, index } => {
                write!(f, "{node} requested a pre-vote with last entry {index} (term {term})")
            }
            PreVotedWithLog { candidate, term, index } => write!(
                f,
                "{node} granted {candidate} a pre-vote although its own log is more up to date: last \
                 entry {index} (term {term})"
            ),
            Heard { leader, term } => write!(f, "{node} heard from {leader}, leader of term {term}"),
            PreVotedSoon { candidate, after } => {
                write!(
                    f,
                    "{node} granted {candidate} a pre-vote {} later, within the scenario's min election timeout",
                    ExactDuration(after)
                )
            }
            VotedSoon { candidate, after } => {
                write!(
                    f,
                    "{node} voted for {candidate} {} later, within the scenario's min election timeout",
                    ExactDuration(after)
                )
            }
            HandsOver { to, matches } => {
                write!(f, "{node} sent TimeoutNow to {to} before it had caught up (matchIndex {matches})")
            }
            StandsForOldLeader { term, leader, of } => write!(
                f,
                "{node} started an election for term {term} on a stale TimeoutNow from {leader} (term {of})"
            ),

            ChangedMembers { term, index, members } => {
                write!(f, "{node}, leader of term {term}, appended configuration entry {index}: {members}")
            }
            HadCommittedOnly { index } => {
                write!(f, "{node} had not committed the previous configuration entry (commitIndex {index})")
            }
            HadNothingOfItsTerm { index: 0, .. } => {
                write!(f, "{node} had not committed an entry from its own term")
            }
            HadNothingOfItsTerm { index, of } => {
                write!(
                    f,
                    "{node} had not committed an entry from its own term, only up to entry {index} \
                     (term {of})"
                )
            }
            KnewMembers { members } => {
                write!(f, "{node} is not a voter in its committed configuration: {members}")
            }
            UsesMembers { members, last } => {
                write!(
                    f,
                    "{node} uses {members} after truncating its log, but no remaining entry has that \
                     configuration (last index {last})"
                )
            }
            ReturnsToMembers { members, from, index } => {
                write!(f, "{node} reverted to {members}, although its log still has {from} at index {index}")
            }
            Stood { term } => write!(f, "{node} started an election for term {term}"),
            DisjointQuorums { previous, .. } => {
                write!(f, "its quorums need not overlap those of the previous configuration: {previous}")
            }
            UsesOtherMembers { members } if members.all_nodes() == 0 => {
                write!(f, "{node} has no configuration")
            }
            UsesOtherMembers { members } => write!(f, "{node} uses {members}"),
            SnapshotMembers { index, members } => {
                write!(f, "{node} wrote a snapshot up to index {index} with {members}")
            }
            MembersAt { members, index } => write!(f, "the configuration as of index {index} is {members}"),

            AcknowledgedMembers { members } => {
                write!(f, "{node} acknowledged the membership change to {members}")
            }
            CommittedMembers { members, index: 0 } => {
                write!(f, "no change is committed; the initial configuration is {members}")
            }
            CommittedMembers { members, index } => {
                write!(f, "the latest committed configuration is entry {index}: {members}")
            }
            ReportedTransfer { to } => write!(f, "{node} reported the transfer to {to} as complete"),
            NotElected { target, since } => {
                write!(f, "{target} has not been leader in term {since} or later")
            }

            PreVotesFrom { nodes, members } => {
                write!(
                    f,
                    "{node} had pre-votes only from {}, not a quorum of {members}",
                    DisplayNodeSet(nodes)
                )
            }
            SkippedPreVote => write!(f, "{node} uses PreVote, but had not requested pre-votes for that term"),
            StoodOnStalePreVote { term, from } => write!(
                f,
                "{node} started an election for term {term} on a stale pre-vote from {from}, requested \
                 before it heard from the leader"
            ),

            MissingChunk { number, count } => write!(f, "{node} had not stored chunk {number} of {count}"),
            StoredChunk { number, index } => {
                write!(f, "{node} took chunk {number} from another snapshot, which ends at index {index}")
            }

            ServedUnconfirmed { command, nodes, members } => write!(
                f,
                "{node} served read {command}, but only {} had confirmed the leader since the read \
                 began, not a quorum of {members}",
                DisplayNodeSet(nodes)
            ),
            ServedWithoutLease { command, nodes, members } => write!(
                f,
                "{node} served read {command}, but only {} still backed its lease, not a quorum of {members}",
                DisplayNodeSet(nodes)
            ),
            SentTimeoutNow { to } => write!(f, "{node} sent TimeoutNow to {to}, which voids its lease"),
            ServedAfterTimeoutNow { command } => {
                write!(f, "{node} served read {command} without confirming its leadership")
            }
            WipedAsVoter => write!(f, "{node}'s disk was wiped while it was a voter"),
            VotedAfterWipe { candidate, is_pre_vote } => {
                let vote = if is_pre_vote { "pre-vote" } else { "vote" };
                write!(f, "{node} granted {candidate} its {vote}{AFTER_WIPE}")
            }
            StartedElectionAfterWipe { term } => {
                write!(f, "{node} started an election for term {term}{AFTER_WIPE}")
            }
            AcknowledgedAfterWipe { to } => write!(f, "{node} acknowledged entries to {to}{AFTER_WIPE}"),
            KeptRunningAfterWipe { leader, waited } => {
                let waited = ExactDuration(waited);
                write!(f, "{node} did not halt in {waited} of contact with leader {leader}{AFTER_WIPE}")
            }
            SawStateAfterBackup { peer } => {
                write!(f, "{node} handled a message that {peer} sent after changes that its backup lacks")
            }
            IgnoredWitness { witness } => {
                write!(f, "{node} did not halt on a message from {witness}{AFTER_RESTORE}")
            }
            HaltedWithIntactDisk => write!(f, "{node} halted{WITHOUT_LOSS}"),

            SentWithoutLeading { kind, term, to } => {
                write!(f, "{node} sent {} with term {term} to {to}{NOT_LEADING}", kind.name())
            }
            SentBeyondLog { to, index, last } => write!(
                f,
                "{node}, whose last index is {last}, sent {to} an AppendEntries with prevLogIndex {index}{BEYOND_LOG}"
            ),
            StoredStaleEntries { leader, of, term, from } => write!(
                f,
                "{node}, in term {term}, changed its log from index {from} on {leader}'s AppendEntries of term {of}{STALE_REQUEST}"
            ),
            AcknowledgedStaleRequest { leader, of, term, index } => write!(
                f,
                "{node}, in term {term}, acknowledged index {index} on {leader}'s AppendEntries of term {of}{STALE_REQUEST}"
            ),
            StoodAsLeader { term } => write!(f, "{node} started an election for term {term}{STILL_LEADING}"),
            StoodSoon { term, after } => {
                write!(
                    f,
                    "{node} started an election for term {term} {} later{EARLY_ELECTION}",
                    ExactDuration(after)
                )
            }
            FellSilent { term, has_sent: true } => {
                write!(f, "{node}, leader of term {term}, sent its last message")
            }
            FellSilent { term, has_sent: false } => {
                write!(f, "{node} became leader of term {term}, and sent nothing")
            }
            NeglectedFollower { term, follower } => {
                write!(
                    f,
                    "{node}, leader of term {term}, sent only to others than {follower} after this step"
                )
            }
            AcknowledgedOtherEntry { leader, term, index } => {
                write!(
                    f,
                    "{node} acknowledged its entry {index} to {leader}, leader of term {term}{OTHER_ENTRY}"
                )
            }
            StoodAfterSilence { term, after } => {
                write!(
                    f,
                    "{node} started an election for term {term} after {}{SILENCE}",
                    ExactDuration(after)
                )
            }
            StoodWithLog { index: 0, .. } => write!(f, "{node} is a candidate with an empty log"),
            StoodWithLog { term, index } => {
                write!(f, "{node} is a candidate with last entry {index} (term {term})")
            }
            VotedWithLog { candidate, term, index } => write!(
                f,
                "{node} voted for {candidate}, although its own log ends with entry {index} (term {term}){OUTDATED_CANDIDATE}"
            ),
        }
    }
}

impl fmt::Display for Changed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role_name = |role| match role {
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        };
        match *self {
            Self::Term { from, to } => write!(f, "went from term {from} to term {to}"),
            Self::Role { from, to } => {
                write!(f, "changed role from {} to {}", role_name(from), role_name(to))
            }
            Self::Log { last } => write!(f, "changed its log (last index now {last})"),
            Self::HardState { term, vote: Some(vote) } => {
                write!(f, "wrote term {term} and a vote for {vote}")
            }
            Self::HardState { term, vote: None } => write!(f, "wrote term {term} and no vote"),
            Self::ElectionTimer => f.write_str("reset its election timer"),
        }
    }
}

/// Displays a log entry's command, or `no-op` if the entry has no command.
struct CommandName(Option<Command>);

impl fmt::Display for CommandName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(command) => command.fmt(f),
            None => f.write_str("no-op"),
        }
    }
}
