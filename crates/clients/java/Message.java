import java.util.List;
import whitewater.Entry;
import whitewater.Metadata;
import whitewater.Snapshot;

/** The messages of figures 2 and 13. They are passed by reference, so they are immutable. */
interface Message {
    /** The sender's current term. */
    long term();

    /** What Whitewater's checks know about the message. */
    Metadata metadata();

    record RequestVote(long term, long lastLogIndex, long lastLogTerm) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.requestVote(term).logPosition(lastLogIndex, lastLogTerm);
        }
    }

    record VoteReply(long term, boolean granted) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.requestVoteReply(term, granted);
        }
    }

    record AppendEntries(long term, long prevLogIndex, long prevLogTerm, List<Entry> entries, long leaderCommit)
            implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendEntries(term, prevLogIndex, entries.size(), leaderCommit)
                    .logPosition(prevLogIndex, prevLogTerm);
        }
    }

    record InstallSnapshot(long term, Snapshot snapshot) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.installSnapshot(term, snapshot.lastIndex());
        }
    }

    /** The follower has persisted the leader's log up to {@code matchIndex}. */
    record Accepted(long term, long matchIndex) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendAccepted(term, matchIndex);
        }
    }

    /** The leader should try again from {@code nextIndex}, which is 0 if the request was from an earlier term. */
    record Rejected(long term, long nextIndex) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendRejected(term).logPosition(Math.max(nextIndex - 1, 0), 0);
        }
    }
}
