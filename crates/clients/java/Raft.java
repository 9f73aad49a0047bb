import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import whitewater.Entry;
import whitewater.Node;
import whitewater.Program;
import whitewater.Role;
import whitewater.Snapshot;
import whitewater.Start;
import whitewater.State;

/** Raft with snapshots. Names follow figure 2 of the extended paper: https://raft.github.io/raft.pdf */
public final class Raft extends Node {
    private static final int NONE = 0;

    private long currentTerm;
    private int votedFor;
    private Log log;

    private Role role = Role.FOLLOWER;
    private int leader;
    private long commitIndex;
    private final Set<Integer> votes = new HashSet<>();
    private final Map<Integer, Follower> followers = new TreeMap<>();

    private Raft() { }

    /** Remove {@code interleaveRuns} if you add mutable static state. */
    public static void main(String[] args) {
        new Program("java-raft").options("entries_per_append", "snapshot_every").snapshots()
                .objectsByReference().portable().interleaveRuns().run(Raft::new);
    }

    // Events

    @Override
    protected void started(Start start) {
        currentTerm = start.term();
        votedFor = start.vote();
        log = new Log(this, start);
        if (start.snapshot() != null) {
            restore(start.snapshot());
            commitIndex = start.snapshot().lastIndex();
        }
        setElectionTimer();
    }

    @Override
    protected State state() {
        // Entries are applied as soon as they are committed, so lastApplied equals commitIndex.
        State state = new State(role, currentTerm, commitIndex, commitIndex);
        followers.forEach((peer, follower) -> state.progress(peer, follower.matchIndex, follower.nextIndex));
        return state;
    }

    @Override
    protected void electionTimer() {
        if (role != Role.LEADER) {
            startElection();
        }
    }

    @Override
    protected void intervalTimer() {
        if (role == Role.LEADER) {
            replicateToAll();
        }
    }

    @Override
    protected void message(int from, Object object) {
        Message message = startup().isPortable() ? Message.decode((List<?>) object) : (Message) object;
        if (message.term() > currentTerm) {
            enterTerm(message.term());
        }
        if (message instanceof Message.RequestVote request) {
            onRequestVote(from, request);
        } else if (message.term() < currentTerm) {
            // A stale leader must learn of the new term. A stale reply says nothing about this term (section 5.1).
            if (message instanceof Message.AppendEntries || message instanceof Message.InstallSnapshot) {
                syncAndSend(from, new Message.Rejected(currentTerm, 0));
            }
        } else if (message instanceof Message.AppendEntries request) {
            onAppendEntries(from, request);
        } else if (message instanceof Message.InstallSnapshot request) {
            onInstallSnapshot(from, request.snapshot());
        } else if (message instanceof Message.VoteReply reply && reply.granted() && role == Role.CANDIDATE) {
            countVote(from);
        } else if (message instanceof Message.Accepted reply && role == Role.LEADER) {
            onAccepted(from, reply.matchIndex());
        } else if (message instanceof Message.Rejected reply && role == Role.LEADER) {
            onRejected(from, reply.nextIndex());
        }
    }

    /** Reads go through the log like writes, so a deposed leader cannot serve stale data (section 8). */
    @Override
    protected void request(String command, boolean readOnly) {
        if (role == Role.LEADER) {
            propose(command);
        } else {
            refuse(command, leader);
        }
    }

    /** The term, vote and entries that a message depends on must be durable before it leaves. */
    private void syncAndSend(int to, Message message) {
        sync();
        send(to, message.metadata(), startup().isPortable() ? message.encode() : message);
    }

    // Elections (section 5.2)

    private void enterTerm(long term) {
        if (role == Role.LEADER) {
            setElectionTimer();
            followers.clear();
        }
        role = Role.FOLLOWER;
        leader = NONE;
        currentTerm = term;
        voteFor(NONE);
    }

    private void voteFor(int candidate) {
        votedFor = candidate;
        writeTerm(currentTerm, votedFor);
    }

    private void startElection() {
        role = Role.CANDIDATE;
        leader = NONE;
        currentTerm++;
        voteFor(id());
        setElectionTimer();
        for (int peer : startup().peers()) {
            syncAndSend(peer, new Message.RequestVote(currentTerm, log.lastIndex(), log.termAt(log.lastIndex())));
        }
        votes.clear();
        countVote(id());
    }

    /** Grants one vote per term, and only if the candidate's log is at least as up to date (section 5.4.1). */
    private void onRequestVote(int from, Message.RequestVote request) {
        long lastTerm = log.termAt(log.lastIndex());
        boolean isUpToDate = request.lastLogTerm() > lastTerm
                || request.lastLogTerm() == lastTerm && request.lastLogIndex() >= log.lastIndex();
        boolean granted = request.term() == currentTerm && (votedFor == NONE || votedFor == from) && isUpToDate;
        if (granted) {
            voteFor(from);
            setElectionTimer();
        }
        syncAndSend(from, new Message.VoteReply(currentTerm, granted));
    }

    private void countVote(int voter) {
        votes.add(voter);
        if (isMajority(votes.size())) {
            role = Role.LEADER;
            leader = id();
            cancelElectionTimer();
            for (int peer : startup().peers()) {
                followers.put(peer, new Follower(log.lastIndex() + 1));
            }
            // A no-op in the new term lets the leader commit entries from earlier terms (section 8).
            propose(null);
        }
    }

    private boolean isMajority(long count) {
        return count > startup().nodeCount() / 2;
    }

    // Replication: the leader (section 5.3)

    private void propose(String command) {
        log.replaceSuffix(List.of(new Entry(log.lastIndex() + 1, currentTerm, command)));
        replicateToAll();
    }

    /** Sends each follower its missing entries. This is also the heartbeat. */
    private void replicateToAll() {
        setIntervalTimer(startup().heartbeat());
        // The leader counts its own copy, even if it has no followers to send to.
        sync();
        followers.keySet().forEach(this::replicateTo);
        advanceCommitIndex();
    }

    private void replicateTo(int peer) {
        long previous = followers.get(peer).nextIndex - 1;
        if (previous < log.snapshot().lastIndex()) {
            syncAndSend(peer, new Message.InstallSnapshot(currentTerm, log.snapshot()));
            return;
        }
        List<Entry> entries = log.copyFrom(previous + 1, startup().positiveOption("entries_per_append", 64));
        syncAndSend(peer, new Message.AppendEntries(currentTerm, previous, log.termAt(previous), entries, commitIndex));
    }

    private void onAccepted(int from, long matchIndex) {
        Follower follower = followers.get(from);
        // Replies can be delayed or duplicated. Acting on those without news would multiply the traffic.
        if (matchIndex > follower.matchIndex) {
            follower.matchIndex = matchIndex;
            follower.nextIndex = matchIndex + 1;
            advanceCommitIndex();
            if (matchIndex < log.lastIndex()) {
                replicateTo(from);
            }
        }
    }

    private void onRejected(int from, long nextIndex) {
        Follower follower = followers.get(from);
        if (follower.matchIndex < nextIndex && nextIndex < follower.nextIndex) {
            follower.nextIndex = nextIndex;
            replicateTo(from);
        }
    }

    // Replication: the follower (section 5.3)

    private void follow(int newLeader) {
        role = Role.FOLLOWER;
        leader = newLeader;
        setElectionTimer();
    }

    private void onAppendEntries(int from, Message.AppendEntries request) {
        follow(from);
        if (!log.matches(request.prevLogIndex(), request.prevLogTerm())) {
            // After a conflict, only the committed entries are known to match.
            long lastUsable = request.prevLogIndex() > log.lastIndex() ? log.lastIndex() : commitIndex;
            syncAndSend(from, new Message.Rejected(currentTerm, lastUsable + 1));
            return;
        }
        // Truncate only on a conflict: a delayed request must not delete newer entries.
        List<Entry> missing = request.entries().stream().dropWhile(e -> log.matches(e.index(), e.term())).toList();
        if (!missing.isEmpty()) {
            log.replaceSuffix(missing);
        }
        long lastNew = request.prevLogIndex() + request.entries().size();
        syncAndSend(from, new Message.Accepted(currentTerm, lastNew));
        commit(Math.min(request.leaderCommit(), lastNew));
    }

    // Commitment (section 5.4.2)

    /** Commits up to the last entry from the current term that is stored on a majority. */
    private void advanceCommitIndex() {
        long[] logEnds = new long[followers.size() + 1];
        int count = 0;
        logEnds[count++] = log.lastIndex();
        for (Follower follower : followers.values()) {
            logEnds[count++] = follower.matchIndex;
        }
        // A scan of the uncommitted entries would make every step slow while the leader has a backlog.
        Arrays.sort(logEnds);
        long index = logEnds[(count - 1) / 2];
        if (index > commitIndex && log.termAt(index) == currentTerm) {
            commit(index);
        }
    }

    private void commit(long index) {
        while (commitIndex < index) {
            commitIndex++;
            String command = log.get(commitIndex).command();
            apply(commitIndex, command);
            if (role == Role.LEADER && command != null) {
                reply(command, commitIndex);
            }
        }
        int snapshotEvery = startup().option("snapshot_every", 0);
        if (snapshotEvery > 0 && commitIndex - log.snapshot().lastIndex() >= snapshotEvery) {
            snapshotRequested();
        }
    }

    // Snapshots (section 7)

    @Override
    protected void snapshotRequested() {
        if (commitIndex > log.snapshot().lastIndex()) {
            log.compact(new Snapshot(commitIndex, log.termAt(commitIndex), capture()));
        }
    }

    private void onInstallSnapshot(int from, Snapshot snapshot) {
        follow(from);
        // An older snapshot would move the state machine backwards.
        if (snapshot.lastIndex() > commitIndex) {
            log.compact(snapshot);
            restore(snapshot);
            commitIndex = snapshot.lastIndex();
        }
        syncAndSend(from, new Message.Accepted(currentTerm, snapshot.lastIndex()));
    }

    /** What the leader knows about a follower's log. */
    private static final class Follower {
        private long nextIndex;
        private long matchIndex;

        Follower(long nextIndex) {
            this.nextIndex = nextIndex;
        }
    }
}
