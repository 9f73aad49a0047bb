import java.util.Arrays;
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

    /** The wire format, as JSON. A test of an upgrade needs it, because each release has its own process. */
    List<?> encode();

    static Message decode(List<?> json) {
        long term = (Long) json.get(1);
        return switch ((String) json.get(0)) {
            case "vote" -> new RequestVote(term, (Long) json.get(2), (Long) json.get(3));
            case "voted" -> new VoteReply(term, (Boolean) json.get(2));
            case "append" -> new AppendEntries(term, (Long) json.get(2), (Long) json.get(3),
                    ((List<?>) json.get(4)).stream().map(entry -> decodeEntry((List<?>) entry)).toList(),
                    (Long) json.get(5));
            case "snapshot" -> new InstallSnapshot(term,
                    new Snapshot((Long) json.get(2), (Long) json.get(3), (String) json.get(4)));
            case "accepted" -> new Accepted(term, (Long) json.get(2));
            case "rejected" -> new Rejected(term, (Long) json.get(2));
            default -> throw new IllegalArgumentException("unknown message " + json);
        };
    }

    private static List<?> encodeEntry(Entry entry) {
        return Arrays.asList(entry.index(), entry.term(), entry.command());
    }

    private static Entry decodeEntry(List<?> json) {
        return new Entry((Long) json.get(0), (Long) json.get(1), (String) json.get(2));
    }

    record RequestVote(long term, long lastLogIndex, long lastLogTerm) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.requestVote(term).logPosition(lastLogIndex, lastLogTerm);
        }

        @Override
        public List<?> encode() {
            return List.of("vote", term, lastLogIndex, lastLogTerm);
        }
    }

    record VoteReply(long term, boolean granted) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.requestVoteReply(term, granted);
        }

        @Override
        public List<?> encode() {
            return List.of("voted", term, granted);
        }
    }

    record AppendEntries(long term, long prevLogIndex, long prevLogTerm, List<Entry> entries, long leaderCommit)
            implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendEntries(term, prevLogIndex, entries.size(), leaderCommit)
                    .logPosition(prevLogIndex, prevLogTerm);
        }

        @Override
        public List<?> encode() {
            List<?> encoded = entries.stream().map(Message::encodeEntry).toList();
            return List.of("append", term, prevLogIndex, prevLogTerm, encoded, leaderCommit);
        }
    }

    record InstallSnapshot(long term, Snapshot snapshot) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.installSnapshot(term, snapshot.lastIndex());
        }

        @Override
        public List<?> encode() {
            return List.of("snapshot", term, snapshot.lastIndex(), snapshot.lastTerm(), snapshot.state());
        }
    }

    /** The follower has persisted the leader's log up to {@code matchIndex}. */
    record Accepted(long term, long matchIndex) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendAccepted(term, matchIndex);
        }

        @Override
        public List<?> encode() {
            return List.of("accepted", term, matchIndex);
        }
    }

    /** The leader should try again from {@code nextIndex}, which is 0 if the request was from an earlier term. */
    record Rejected(long term, long nextIndex) implements Message {
        @Override
        public Metadata metadata() {
            return Metadata.appendRejected(term).logPosition(Math.max(nextIndex - 1, 0), 0);
        }

        @Override
        public List<?> encode() {
            return List.of("rejected", term, nextIndex);
        }
    }
}
