package whitewater;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** What a {@link Machine} has been told. Its methods describe the fields. */
final class Definition<M, C> {
    private static final int REVISION = 2;

    final Map<String, Object> hello = new LinkedHashMap<>();
    final Set<String> excludes = new TreeSet<>();
    final Set<String> omit = new TreeSet<>();
    /** What this process has not compared so far, although it could be data. */
    final Set<String> omitted = new TreeSet<>();
    final List<Map.Entry<String, Calls.Unary<M, Boolean>>> invariants = new ArrayList<>();
    /** The user's first two functions, before an adapter wraps them. They show which test they come from. */
    final List<Object> origins;
    Calls.Unary<Env, M> start;
    Calls.Binary<MachineRandom, M, C> command;
    Calls.Batch<M, C> apply;
    Calls.Binary<M, Long, Calls.Persist> snapshot;
    Calls.Restore<M> restore;
    Calls.Unary<C, byte[]> encode = ObjectEncoder::encode;
    Calls.Unary<byte[], C> decode = ObjectDecoder::decode;
    Calls.Unary<C, String> describe = Dump::describe;
    Calls.Unary<M, ?> state = machine -> machine;
    Calls.Unary<Object, ?> result = whole -> whole;
    Calls.Unary<M, Long> applied;
    Calls.Update<M, Boolean> lead;
    Calls.Action<M> interrupt;
    Calls.Action<M> close;

    Definition(Calls.Unary<Env, M> start, Calls.Binary<MachineRandom, M, C> command) {
        this.start = start;
        this.command = command;
        origins = List.of(start, command);
        hello.put("name", start.getClass().getNestHost().getSimpleName());
        hello.put("revision", REVISION);
        hello.put("saved_calls", true);
        hello.put("excludes", excludes);
    }

    boolean declares(String field) {
        return Boolean.TRUE.equals(hello.get(field));
    }

    void objectSnapshots(Calls.Binary<M, Long, ?> take, Calls.Restore<M> install) {
        snapshot = (machine, index) -> {
            Object captured = take.call(machine, index);
            return sink -> sink.write(ObjectEncoder.encode(captured));
        };
        restore = install;
        // A failing stream would test only this client.
        hello.remove("streams");
    }

    /** Checks that the parts fit together, and adds the declaration that follows from them. */
    void complete() {
        if (apply == null) {
            throw new Misuse("the machine cannot apply commands; call apply, applyEntry or applyBatch");
        } else if ((snapshot == null || restore == null) && !declares("no_snapshots")) {
            throw new Misuse("the machine cannot take snapshots; call snapshots, snapshotStreams or noSnapshots");
        } else if (applied != null && !declares("durable")) {
            throw new Misuse("applied(...) is for an index that survives restarts; call durable(), or remove it");
        }
        hello.put("closes", close != null && declares("durable"));
    }
}
