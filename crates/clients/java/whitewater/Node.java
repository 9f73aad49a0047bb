package whitewater;

import java.time.Clock;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.function.Consumer;

/**
 * One Raft node. A crash discards the object, and a restart creates a new one.
 *
 * <p>Whitewater calls the event methods, which a subclass overrides. They respond by calling the effect methods, which
 * take effect in call order. An exception fails the run.
 */
public abstract class Node {
    // Libraries use 0 for "never", so the clock starts well after the epoch.
    private static final Instant CLOCK_ORIGIN = Instant.ofEpochSecond(1_000_000_000);

    private final Queue<Runnable> deferred = new ArrayDeque<>();
    // These two constructors only store the reference.
    @SuppressWarnings("this-escape")
    private final Scheduler scheduler = new Scheduler(this);
    @SuppressWarnings("this-escape")
    private final Chunks chunks = new Chunks(this);
    private Run run;
    private Response response;
    private Start start;
    private Random random;
    private int id;
    private int nodeCount;
    private long now;
    private Thread stepThread;
    private volatile IllegalStateException errorOutsideStep;
    private boolean hasUnsyncedWrites;
    private State reportedState;

    /** Only creates the object. Do everything else in {@link #started}. */
    protected Node() { }

    // Events

    /** Called at the first start and after every crash. */
    protected abstract void started(Start start);

    /** A message has arrived. As JSON, it consists of Map, List, String, Long, Double, Boolean and null. */
    protected abstract void message(int from, Object message);

    /** A client has submitted a command. Respond with {@link #reply}, {@link #answer} or {@link #refuse}. */
    protected abstract void request(String command, boolean readOnly);

    /** Returns the node's current state. Called after every event; only changes are sent. */
    protected abstract State state();

    /** The election timer has fired, or a scenario forces an election timeout. */
    protected void electionTimer() { }

    /** The interval timer has fired. */
    protected void intervalTimer() { }

    /** Everything written before {@link #syncAsync} with this token is durable. */
    protected void durable(long token) { }

    /** A write or sync failed. The contents of the disk are now unknown, so by default the node halts. */
    protected void diskFailed() {
        halt();
    }

    /** Messages in flight to or from this peer may have been lost. Only ordered connections have this event. */
    protected void reconnected(int peer) { }

    /** An administrator requests a leadership transfer. Respond with {@link #transferred}. */
    protected void transfer(int to) {
        transferred(to, TransferOutcome.REFUSED);
    }

    /** An administrator requests a configuration. Respond with {@link #membersChanged} or {@link #changeRefused}. */
    protected void changeMembers(Change change) {
        changeRefused();
    }

    /** An administrator requests a snapshot. Do nothing if no entry was applied since the last one. */
    protected void snapshotRequested() { }

    // Environment

    /** This node's ID. */
    public final int id() {
        requireStarted();
        return id;
    }

    /** What was passed to {@link #started}. */
    public final Start startup() {
        requireStarted();
        return start;
    }

    /** The time on this node's clock, in nanoseconds. It stands still during a step, and differs between nodes. */
    public final long now() {
        return now;
    }

    /** {@link #now} as a clock for libraries. */
    public final Clock clock() {
        InstantSource source = () -> CLOCK_ORIGIN.plusNanos(now);
        return source.withZone(ZoneOffset.UTC);
    }

    /** The only source of random numbers that a node may use. */
    public final Random random() {
        requireStarted();
        return random;
    }

    /** Draws an election timeout from the scenario's range, for a node that times its own elections. */
    public final long randomElectionTimeout() {
        return random().nextLong(start.minElectionTimeout(), start.maxElectionTimeout() + 1);
    }

    // Effects: storage

    /** Writes one atomic record. A crash may lose it until the next sync. */
    public final void write(Write record) {
        store("write", json -> record.write(json, run.references()));
    }

    /** Writes a record with the term and the vote, which is 0 if there is none. */
    public final void writeTerm(long term, int vote) {
        write(new Write().term(term, vote));
    }

    /** Writes a record that replaces the log starting at index {@code from}. */
    public final void writeEntries(long from, List<Entry> entries) {
        write(new Write().entries(from, entries));
    }

    /** Writes a record that replaces the log up to the snapshot's last index. */
    public final void writeSnapshot(Snapshot snapshot) {
        write(new Write().snapshot(snapshot));
    }

    /** Stores text with the next record, for {@link Start#kept}. */
    public final void keep(String text) {
        store("keep", json -> json.string(text));
    }

    /** Stores a value with the next record or sync, for {@link Start#values}. Null deletes it. */
    public final void setValue(String name, String value) {
        store("set_value", json -> json.open('[').string(name).value(value).close(']'));
    }

    /** With the next record, replaces the entries that are stored outside the log, for {@link Start#retained}. */
    public final void retain(List<Entry> entries) {
        store("retain", json -> {
            json.open('[');
            for (Entry entry : entries) {
                entry.write(json.open('[').number(entry.index()), run.references());
                json.close(']');
            }
            json.close(']');
        });
    }

    /** Makes all writes durable before any later effect. Does nothing if there were none since the last sync. */
    public final void sync() {
        if (hasUnsyncedWrites) {
            response().effect("sync");
            hasUnsyncedWrites = false;
        }
    }

    /** Syncs without delaying later effects. {@link #durable} follows with this token. */
    public final void syncAsync(long token) {
        response().effect("sync_async", json -> json.number(token));
    }

    // Effects: messages and timers

    /** Sends a JSON value or, with {@link Program#objectsByReference}, any object. Sync what it confirms first. */
    public final void send(int to, Metadata metadata, Object message) {
        metadata.writePayloadSize(response());
        response().effect("send", json -> {
            metadata.writeFields(json.open('{').field("to", to));
            run.references().writeMessage(json.key("message"), message);
            json.close('}');
        });
    }

    /** Sets the election timer to a new random timeout. Like every timer, it fires once. */
    public final void setElectionTimer() {
        response().effect("set_election_timer");
    }

    /** Stops the election timer. */
    public final void cancelElectionTimer() {
        response().effect("cancel_timer", json -> json.string("election"));
    }

    /** Sets the timer for heartbeats or ticks. The delay is in nanoseconds. */
    public final void setIntervalTimer(long delay) {
        response().effect("set_interval_timer", json -> json.number(delay));
    }

    /** Stops the interval timer. */
    public final void cancelIntervalTimer() {
        response().effect("cancel_timer", json -> json.string("interval"));
    }

    /** Runs an action after a delay in nanoseconds, in a step of its own. Any number may be pending until a crash. */
    public final Task after(long delay, Runnable action) {
        requireStep();
        return scheduler.schedule(delay, action);
    }

    /** Runs an action later in this step, after those deferred before it. It replaces a library's executor. */
    public final void defer(Runnable action) {
        requireStep();
        deferred.add(action);
    }

    // Effects: the state machine

    /** Applies a committed entry. Apply every entry, in order. The command is null if the entry has none. */
    public final void apply(long index, String command) {
        applyAll(index, Collections.singletonList(command));
    }

    /** Applies consecutive entries, starting at index {@code from}. */
    public final void applyAll(long from, List<String> commands) {
        response().effect("apply",
                json -> json.open('{').field("from", from).key("commands").value(commands).close('}'));
    }

    /** Saves the state machine's state, and returns a name under which any node can restore it. */
    public final String capture() {
        requireStep();
        String name = run.newStateName();
        response().effect("capture", json -> json.string(name));
        return name;
    }

    /** Like {@link #capture}, but does not block the node. A later step passes the name to {@code whenDone}. */
    public final void captureInBackground(Consumer<String> whenDone) {
        requireStep();
        String name = run.newStateName();
        int timer = scheduler.reserve(() -> whenDone.accept(name));
        response().effect("capture_in_background", json -> json.value(List.of(name, timer)));
    }

    /** Loads a snapshot into the state machine. */
    public final void restore(Snapshot snapshot) {
        Snapshot bare = new Snapshot(snapshot.lastIndex(), snapshot.lastTerm(), snapshot.state());
        response().effect("restore", json -> bare.write(json, run.references()));
    }

    /** Reports a stored chunk, numbered from 1. The next {@link #restore} is checked to have all of its chunks. */
    public final void storeChunk(long lastIndex, int number, int count) {
        response().effect("store_chunk", json ->
                json.open('{').field("last_index", lastIndex).field("number", number).field("count", count).close('}'));
    }

    /**
     * Collects the chunks of a snapshot, numbered from 1, and calls {@link #storeChunk} for them. They may arrive in
     * any order, and more than once. Returns them in order when the last one has arrived. A crash discards them.
     */
    public final <T> Optional<List<T>> collectChunk(long lastIndex, int number, int count, T chunk) {
        return chunks.add(lastIndex, number, count, chunk);
    }

    // Effects: clients and administrators

    /** Tells the client that its command has completed. Entry {@code index} must be applied first. */
    public final void reply(String command, long index) {
        response().effect("reply",
                json -> json.open('{').key("command").string(command).field("index", index).close('}'));
    }

    /** Serves a read-only request from the state machine, without the log. */
    public final void answer(String command) {
        response().effect("answer", json -> json.string(command));
    }

    /** Tells the client that its command will not run here. {@code leader} is a hint, or 0. */
    public final void refuse(String command, int leader) {
        response().effect("refuse", json -> json.open('{').key("command").string(command)
                .optional("leader", leader == 0 ? null : leader).close('}'));
    }

    /** Reports the result of a leadership transfer. */
    public final void transferred(int to, TransferOutcome outcome) {
        response().effect("transferred", json -> json.open('{').field("to", to)
                .key("outcome").string(outcome.name().toLowerCase(Locale.ROOT)).close('}'));
    }

    /** Reports that this configuration is committed. */
    public final void membersChanged(Members members) {
        response().effect("members_changed", members::write);
    }

    /** Rejects a membership change. */
    public final void changeRefused() {
        response().effect("change_refused");
    }

    /** Stops the node until it is restarted. */
    public final void halt() {
        response().effect("halt");
    }

    /** Fails the run as if the event method had thrown this error. Use it where a library would catch the error. */
    public final void panic(Throwable error) {
        response().fail(Objects.requireNonNull(error, "error"));
    }

    // Internals

    final void attach(Run owner, Response sharedResponse, Fields event, boolean isFirst) {
        if (run != null) {
            throw new IllegalStateException("this Node has already been started; create a new one for every start");
        }
        run = owner;
        response = sharedResponse;
        start = new Start(event, owner.references(), isFirst);
        owner.references().setPortable(start.isPortable());
        random = new Random(event.number("luck"));
        id = event.integer("node");
        nodeCount = start.nodeCount();
    }

    /** Handles an event, and returns what writes the changes of state. */
    final Consumer<JsonWriter> step(String name, Fields event) {
        now = event.number("now");
        stepThread = Thread.currentThread();
        try {
            dispatch(name, event);
            while (!deferred.isEmpty()) {
                deferred.remove().run();
            }
            // Another thread may have swallowed it, as an executor does.
            if (errorOutsideStep != null) {
                throw errorOutsideStep;
            }
            State previous = reportedState;
            reportedState = Objects.requireNonNull(state(), "state() returned null");
            return json -> reportedState.writeChanges(json, previous, nodeCount, run.references());
        } finally {
            stepThread = null;
        }
    }

    final Response response() {
        requireStep();
        return response;
    }

    private void dispatch(String name, Fields event) {
        switch (name) {
            case "start" -> started(start);
            case "timer" -> dispatchTimer(event.get("timer"));
            case "message" -> message(event.integer("from"), run.references().decodeMessage(event.get("message")));
            case "request" -> request(event.text("command"), event.flag("read_only"));
            case "durable" -> durable(event.number("token"));
            case "disk_failed" -> diskFailed();
            case "reconnected" -> reconnected(event.integer("peer"));
            case "transfer" -> transfer(event.integer("to"));
            case "change_members" -> changeMembers(Change.read(event));
            case "take_snapshot" -> snapshotRequested();
            default -> throw new IllegalStateException("unknown event " + name + "; update the Java client");
        }
    }

    private void dispatchTimer(Object timer) {
        if (timer instanceof Long number) {
            scheduler.fire(number.intValue());
        } else if ("election".equals(timer)) {
            electionTimer();
        } else {
            intervalTimer();
        }
    }

    private void store(String effect, Consumer<JsonWriter> value) {
        response().effect(effect, value);
        hasUnsyncedWrites = true;
    }

    private void requireStarted() {
        if (run == null) {
            throw new IllegalStateException("the node has not started; make this call in started()");
        }
    }

    private void requireStep() {
        requireStarted();
        if (stepThread != Thread.currentThread()) {
            errorOutsideStep = new IllegalStateException("node " + id
                    + " acted on another thread or in another node's step; "
                    + "replace threads with after() and defer(), and do not share objects between nodes");
            throw errorOutsideStep;
        }
    }
}
