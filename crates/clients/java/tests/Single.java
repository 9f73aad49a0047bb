import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import whitewater.Entry;
import whitewater.Members;
import whitewater.Node;
import whitewater.Program;
import whitewater.Role;
import whitewater.Snapshot;
import whitewater.Start;
import whitewater.State;

/**
 * A cluster of one node that uses what the example does not, and verifies its disk after every crash.
 * With the argument "throws" or "hangs", it does that at its first request.
 */
final class Single extends Node {
    private static final Members MEMBERS = new Members(List.of(1), List.of(), List.of());

    private final String bug;
    private Role role = Role.FOLLOWER;
    private long term;
    private long snapshotIndex;
    private long lastApplied;
    private final Map<Long, Entry> log = new HashMap<>();
    private long lastIndex;

    private Single(String bug) {
        this.bug = bug;
    }

    public static void main(String[] args) {
        new Program("single").options("snapshots").snapshots().objectsByReference().timeScale(20)
                .run(() -> new Single(args.length > 0 ? args[0] : ""));
    }

    @Override
    protected void started(Start start) {
        System.out.println("printed to System.out");
        term = start.term();
        verify(start.heartbeat() == 1_000_000_000, "the time scale");
        if (!start.hasEmptyDisk()) {
            verify(start.kept().equals("term " + term) && start.values().equals(Map.of("term", "" + term)), "values");
            verify(start.retained().equals(List.of(entry(term, null))), "retained entries");
        }
        Snapshot snapshot = start.snapshot();
        if (snapshot != null) {
            snapshotIndex = snapshot.lastIndex();
            verify(snapshot.payload().equals(snapshotIndex) && MEMBERS.equals(snapshot.members()), "the snapshot");
            collectChunk(snapshotIndex, 2, 2, snapshot);
            restore(collectChunk(snapshotIndex, 1, 2, snapshot).orElseThrow().get(0));
        }
        lastApplied = snapshotIndex;
        lastIndex = snapshotIndex + start.log().size();
        for (Entry entry : start.log()) {
            verify(entry.payload().equals(entry.index()), "an entry's payload");
            log.put(entry.index(), entry);
        }
        after(0, () -> verify(false, "a cancelled task")).cancel();
        after(start.heartbeat(), this::lead);
    }

    private void lead() {
        role = Role.LEADER;
        term++;
        keep("term " + term);
        setValue("term", "" + term);
        retain(List.of(entry(term, null)));
        writeTerm(term, id());
        sync();
        request(null, false);
    }

    @Override
    protected void request(String command, boolean readOnly) {
        while (bug.equals("hangs")) {
            LockSupport.park();
        }
        verify(!bug.equals("throws"), "a planted exception");
        if (role != Role.LEADER) {
            refuse(command, 0);
            return;
        }
        lastIndex++;
        log.put(lastIndex, entry(lastIndex, command));
        writeEntries(lastIndex, List.of(log.get(lastIndex)));
        syncAsync(lastIndex);
    }

    @Override
    protected void durable(long index) {
        while (lastApplied < index) {
            Entry entry = log.get(++lastApplied);
            apply(entry.index(), entry.command());
            if (entry.command() != null && entry.term() == term) {
                reply(entry.command(), entry.index());
            }
        }
    }

    @Override
    protected void snapshotRequested() {
        if (lastApplied > snapshotIndex) {
            snapshotIndex = lastApplied;
            writeSnapshot(new Snapshot(lastApplied, log.get(lastApplied).term(), capture(), MEMBERS, lastApplied));
        }
    }

    @Override
    protected void message(int from, Object message) {
        verify(false, "a message without a sender");
    }

    @Override
    protected State state() {
        return new State(role, term, lastApplied, lastApplied);
    }

    private Entry entry(long index, String command) {
        return new Entry(index, term, command, null, index);
    }

    private static void verify(boolean condition, String subject) {
        if (!condition) {
            throw new AssertionError("wrong: " + subject);
        }
    }
}
