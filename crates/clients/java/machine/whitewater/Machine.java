package whitewater;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The test of a replicated state machine: replicas that reach an index by different paths must have the same state and
 * results. Begin with {@link #of} or {@link MicroRaft#machine}, and end with {@link #test} or {@link #serve}.
 *
 * @param <M> the state machine
 * @param <C> its commands
 */
public final class Machine<M, C> {
    private final Definition<M, C> definition;
    private final List<String> jvmOptions = new ArrayList<>();

    /** A committed entry, with the leader's time. It has a command or, for a membership change, voters. */
    public static final class Entry<C> {
        private final Fields fields;
        private final C command;

        Entry(Fields fields, C command) {
            this.fields = fields;
            this.command = command;
        }

        /** Indexes increase, but skip Raft's own entries. */
        public long index() {
            return fields.number("index");
        }

        /** The term of the leader that appended the entry. */
        public long term() {
            return fields.number("term");
        }

        /** The leader's clock when it appended the entry. */
        public Instant time() {
            return Instant.ofEpochMilli(fields.number("time_ms"));
        }

        /** This replica's own copy of the command, or null for a membership change. */
        public C command() {
            return command;
        }

        /** Empty unless the entry is a membership change. */
        public List<Integer> voters() {
            return fields.list("voters").stream().map(voter -> ((Long) voter).intValue()).toList();
        }
    }

    /** Throw this while a snapshot is taken or written, to abandon it without failing the run. */
    public static final class Declined extends RuntimeException {
        private static final long serialVersionUID = 1;

        /** The reason appears in reports. */
        public Declined(String reason) {
            super(reason);
        }
    }

    Machine(Definition<M, C> definition) {
        this.definition = definition;
    }

    /**
     * {@code start} creates a replica, at first and after each restart. {@code command} draws a command that is valid
     * in the current state, without changing it. A command is any object, and each replica gets a copy.
     */
    public static <M, C> Machine<M, C> of(Calls.Unary<Env, M> start, Calls.Binary<MachineRandom, M, C> command) {
        return new Machine<>(new Definition<>(start, command));
    }

    /** Applies a command and returns its result. To reject the command, return an exception. */
    public Machine<M, C> apply(Calls.Binary<M, C, ?> apply) {
        return applyEntry((machine, entry) -> apply.call(machine, entry.command()));
    }

    /** Like {@link #apply}, with the index, term and time. */
    public Machine<M, C> applyEntry(Calls.Binary<M, Entry<C>, ?> apply) {
        return applyBatch((machine, entries, respond) -> {
            for (Entry<C> entry : entries) {
                respond.accept(apply.call(machine, entry));
            }
        });
    }

    /** Like {@link #applyEntry}, for several entries at once. */
    public Machine<M, C> applyBatch(Calls.Batch<M, C> apply) {
        definition.apply = apply;
        return this;
    }

    /** A snapshot is any object. It is serialized later, so it must share nothing mutable with the machine. */
    public <S> Machine<M, C> snapshots(Calls.Unary<M, S> take, Calls.Update<M, S> restore) {
        definition.objectSnapshots((machine, index) -> take.call(machine),
                (machine, index, term, source) -> restore.call(machine, ObjectDecoder.decode(source.readAllBytes())));
        return this;
    }

    /** A snapshot is a stream. {@code take} also gets the index of the last applied entry. */
    public Machine<M, C> snapshotStreams(Calls.Binary<M, Long, Calls.Persist> take, Calls.Restore<M> restore) {
        definition.snapshot = take;
        definition.restore = restore;
        return declare("streams");
    }

    /** The machine has no snapshots. */
    public Machine<M, C> noSnapshots() {
        return declare("no_snapshots");
    }

    /** Stores commands in your own log format, which is then tested too. */
    public Machine<M, C> codec(Calls.Unary<C, byte[]> encode, Calls.Unary<byte[], C> decode) {
        definition.encode = encode;
        definition.decode = decode;
        return this;
    }

    /** The name in reports. The default is that of the class that defines the test. */
    public Machine<M, C> name(String name) {
        definition.hello.put("name", name);
        return this;
    }

    /** Selects the replicated state. The default is the whole machine, with its private fields. */
    public Machine<M, C> state(Calls.Unary<M, ?> select) {
        definition.state = select;
        return this;
    }

    /** Leaves out fields that are local to a node, each given as {@code field} or {@code Class.field}. */
    public Machine<M, C> omit(String... fields) {
        definition.omit.addAll(List.of(fields));
        return this;
    }

    /** Selects the part of a command's result that must be equal on all replicas. */
    public Machine<M, C> result(Calls.Unary<Object, ?> select) {
        definition.result = select;
        return this;
    }

    /** Shows a command in reports. The default shows its fields. */
    public Machine<M, C> describe(Calls.Unary<C, String> describe) {
        definition.describe = describe;
        return this;
    }

    /** Adds a rule that is checked whenever the state is read. False or an exception violates it. */
    public Machine<M, C> invariant(String rule, Calls.Unary<M, Boolean> holds) {
        definition.invariants.add(Map.entry(rule, holds));
        return this;
    }

    /** The machine keeps files in {@link Env#dir}. */
    public Machine<M, C> durable() {
        return declare("durable");
    }

    /** Shuts a replica down cleanly, and releases its files and threads. */
    public Machine<M, C> close(Calls.Action<M> close) {
        definition.close = close;
        return this;
    }

    /** Returns the index that a durable machine has stored. After a restart, it gets only later entries. */
    public Machine<M, C> applied(Calls.Unary<M, Long> applied) {
        definition.applied = applied;
        return this;
    }

    /** Tells the machine whether its node leads, which must not change the state. */
    public Machine<M, C> lead(Calls.Update<M, Boolean> lead) {
        definition.lead = lead;
        return declare("leadership");
    }

    /** Begins a clean shutdown on another thread, before a call or at a crash point. The call may then throw. */
    public Machine<M, C> interrupt(Calls.Action<M> interrupt) {
        definition.interrupt = interrupt;
        return declare("interruptible");
    }

    /** A command that is in the log twice must take effect once. */
    public Machine<M, C> deduplicates() {
        return declare("deduplicates");
    }

    /** After a restart, the library applies all entries after the latest snapshot, despite {@link #applied}. */
    public Machine<M, C> replays() {
        return declare("replays");
    }

    /** The library may continue with entries after a restore has thrown. */
    public Machine<M, C> survivesFailedRestore() {
        return declare("survives_failed_restore");
    }

    /** The machine also gets membership changes, as entries without a command. */
    public Machine<M, C> configurations() {
        return declare("configurations");
    }

    /** The machine needs an entry for every index. */
    public Machine<M, C> consecutiveIndexes() {
        return declare("consecutive_indexes");
    }

    /** The machine's only clock is {@link Env#clock}, so no run needs to wait for the real one. */
    public Machine<M, C> simulatedClock() {
        return declare("simulated_clock");
    }

    /** Starts a JVM for each replica, because the state is in static fields. This is slow. */
    public Machine<M, C> isolated() {
        return declare("isolated");
    }

    /** The old build must work under a leader with this one. {@link MachineRandom#isUpgrading} is the gate. */
    public Machine<M, C> rollingUpgrades() {
        return declare("rolling_upgrades");
    }

    /** Like {@link #rollingUpgrades}, and a node may return to the old build until the upgrade is complete. */
    public Machine<M, C> rollbacks() {
        return declare("rollbacks");
    }

    /** Names what your library never does. {@code whitewater schema machine} lists the names. */
    public Machine<M, C> excludes(String... events) {
        definition.excludes.addAll(List.of(events));
        return this;
    }

    /** Adds options, such as system properties, to the JVMs that {@link #test} starts. */
    public Machine<M, C> jvmOptions(String... options) {
        jvmOptions.addAll(List.of(options));
        return this;
    }

    /**
     * Runs {@code whitewater test} with these arguments. Call it once, from a test method without parameters. Replicas
     * run in other JVMs, each of which repeats the test's setup methods, and the test up to this call.
     *
     * @throws AssertionError with the report, unless the machine passes
     */
    public void test(String... arguments) {
        if (!MachineServer.serveIfAsked(definition)) {
            MachineCheck.run(CallingMethod.find(definition.origins), jvmOptions, List.of(arguments));
        }
    }

    /** Answers Whitewater's requests, and then exits. Call it from {@code main}. */
    public void serve() {
        if (!MachineServer.serveIfAsked(definition)) {
            throw new IllegalStateException("Whitewater did not start this program; "
                    + "run `whitewater test --machine 'java ...'`, or in a JUnit test call test() instead of serve()");
        }
    }

    private Machine<M, C> declare(String field) {
        definition.hello.put(field, true);
        return this;
    }
}
