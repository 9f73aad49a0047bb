package whitewater;

import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;

/** Declares what a Raft supports, and runs its nodes. The protocol reference describes each declaration. */
public final class Program {
    private static final int MAX_TIME_SCALE = 1_000_000;

    // Whitewater rejects fields that it does not know, so this holds only what was declared.
    private final Map<String, Object> hello = new LinkedHashMap<>();
    private final Map<String, String> waivers = new TreeMap<>();
    private final List<Object> quorums = new ArrayList<>();
    private Runnable newRun = () -> { };

    /** The name identifies the program in results. */
    public Program(String name) {
        hello.put("name", name);
    }

    /** The version identifies the program in results. */
    public Program version(String version) {
        return declare("version", version);
    }

    /** The names of the options that a scenario may set. {@code members} declares membership changes. */
    public Program options(String... names) {
        return declare("options", List.of(names));
    }

    /** Nodes handle {@link Node#transfer}. */
    public Program transfer() {
        return declare("transfer", true);
    }

    /** Nodes can serve reads under a lease. */
    public Program leases() {
        return declare("leases", true);
    }

    /** Nodes handle {@link Node#snapshotRequested}. */
    public Program snapshots() {
        return declare("snapshots", true);
    }

    /** Nodes keep their state only in memory, so they are never restarted. */
    public Program noPersistence() {
        return declare("no_persistence", true);
    }

    /** Nodes cannot start from a disk that a scenario has prepared. */
    public Program noPreloading() {
        return declare("no_preloading", true);
    }

    /** A cluster needs at least this many voters. */
    public Program minNodes(int count) {
        return declare("min_nodes", count);
    }

    /** An idle leader may stop sending while a follower is behind. */
    public Program hibernates() {
        return declare("hibernates", true);
    }

    /** Followers must catch up over slow links. Otherwise, a failed capacity check is only a note. */
    public Program flowControl() {
        return declare("flow_control", true);
    }

    /** A voter whose disk was wiped stays out of Raft, and halts. */
    public Program detectsEmptyDisk() {
        return declare("detects_empty_disk", true);
    }

    /** A node that was restored from a backup halts when it meets a peer that saw its later state. */
    public Program detectsOutdatedDisk() {
        return declare("detects_outdated_disk", true);
    }

    /** An empty node may take the ID of a removed one as soon as the removal is committed. */
    public Program reusesIds() {
        return declare("reuses_ids", true);
    }

    /** The algorithm breaks this protocol invariant by design. */
    public Program waive(String property, String reason) {
        waivers.put(property, reason);
        return declare("waives", waivers);
    }

    /** With this number of voters, the quorums are not majorities. */
    public Program quorum(int voters, int election, int commit) {
        quorums.add(new TreeMap<>(Map.of("voters", voters, "election", election, "commit", commit)));
        return declare("quorums", quorums);
    }

    /** Nodes time their own elections, and make their deadline expire in {@link Node#electionTimer}. */
    public Program ownElectionTimer() {
        return declare("election_timer", "own");
    }

    /** Nodes time their own elections, and cannot be made to start one. */
    public Program unforceableElectionTimer() {
        return declare("election_timer", "unforceable");
    }

    /** Every log begins with this many placeholder entries, which are never written or applied. */
    public Program indexOffset(long placeholders) {
        return declare("index_offset", placeholders);
    }

    /** Nodes apply only client commands. */
    public Program skipsNoOps() {
        return declare("skips_no_ops", true);
    }

    /** Each {@link Change} names the next single step towards its target. */
    public Program changeSteps() {
        return declare("change_steps", true);
    }

    /** Whitewater must not request these membership changes. */
    public Program unsupportedChanges(Change.Unsupported... changes) {
        return declare("unsupported_changes",
                Arrays.stream(changes).map(change -> change.name().toLowerCase(Locale.ROOT)).toList());
    }

    /** The nodes' clocks run this many times as fast. With 20, the default heartbeat of 50 ms is one second. */
    public Program timeScale(int factor) {
        if (factor < 1 || factor > MAX_TIME_SCALE) {
            throw new IllegalArgumentException("the time scale is " + factor + "; use 1 to " + MAX_TIME_SCALE);
        }
        return declare("time_scale", factor);
    }

    /**
     * Messages and payloads may be any objects, and are not serialized. The receiver gets the sender's object,
     * possibly more than once, so neither may modify it.
     */
    public Program objectsByReference() {
        return declare("message_references", true);
    }

    /**
     * Nodes do without {@link #objectsByReference} if {@link Start#isPortable} says so. A program that passes objects
     * needs this to test upgrades.
     */
    public Program portable() {
        return declare("portable", true);
    }

    /** Hosts several runs at a time, which is faster. Nodes must not share mutable static state. */
    public Program interleaveRuns() {
        return declare("compiled", true).declare("slots", Session.SLOTS);
    }

    /** Sets an action that resets static state before each run. */
    public Program onNewRun(Runnable reset) {
        newRun = reset;
        return this;
    }

    /**
     * Handles events until Whitewater closes standard input, and then exits. Each start of a node calls
     * {@code newNode}. From here on, {@code System.out} goes to the log of the current step, as {@code System.err}
     * does, and {@code System.in} is empty.
     */
    public void run(Supplier<? extends Node> newNode) {
        System.setOut(System.err);
        System.setIn(InputStream.nullInputStream());
        String timeout = System.getenv("WHITEWATER_STEP_TIMEOUT_MS");
        Output output = new Output(new FileOutputStream(FileDescriptor.out));
        if (timeout == null) {
            System.err.println("Waiting for events. To test this program, run: whitewater test --program 'java ...'");
        } else if (System.getenv("WHITEWATER_DEBUG") == null) {
            output.reportHangs(Long.parseLong(timeout));
        }
        try {
            new Session(this, newNode).serve(new JsonReader(new FileInputStream(FileDescriptor.in)), output);
        } catch (IOException error) {
            System.err.println("error: " + error.getMessage() + "; run this program with `whitewater --program`");
            System.exit(2);
        }
        // Threads that a library has started must not keep the process alive.
        System.exit(0);
    }

    Run beginRun() {
        newRun.run();
        return new Run(hello.containsKey("message_references"));
    }

    void writeHello(JsonWriter json) {
        hello.forEach(json::optional);
    }

    private Program declare(String field, Object value) {
        hello.put(field, value);
        return this;
    }
}
