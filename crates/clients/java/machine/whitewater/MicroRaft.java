package whitewater;

import java.io.InputStream;
import java.lang.reflect.Method;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Tests a MicroRaft {@code StateMachine}. It uses reflection, so this file compiles without that library.
 * The calls were compared with those of a running node of commit fcd3b73.
 */
public final class MicroRaft {
    private static final String STATE_MACHINE = "io.microraft.statemachine.StateMachine";
    private static final String LIFECYCLE = "io.microraft.lifecycle.RaftNodeLifecycleAware";
    private static final int COMMANDS_PER_NEW_TERM = 16;
    /** Each is encoded again whenever the state is read, so a long log cannot keep them all. */
    private static final int KEPT_OPERATIONS = 16;

    private record KeptOperation(Object operation, byte[] encoding) { }

    private final Definition<?, Object> definition;
    // These describe the current replica. A process has one at a time.
    private final Map<String, Method> methods = new HashMap<>();
    private final Deque<KeptOperation> keptOperations = new ArrayDeque<>();
    private List<Object> keptChunks;
    private Object keptContent;

    private MicroRaft(Definition<?, Object> definition) {
        this.definition = definition;
    }

    /** Like {@link Machine#of}, with apply and snapshots in place. {@code operation} draws what a client replicates. */
    public static <M> Machine<M, Object> machine(
            Calls.Unary<Env, M> start, Calls.Binary<MachineRandom, M, Object> operation) {
        Definition<M, Object> definition = new Definition<>(start, operation);
        MicroRaft library = new MicroRaft(definition);
        definition.start = env -> library.start(start.call(env));
        definition.command = (random, machine) -> {
            // With deduplication any command may be retried, but no client sends this one.
            boolean isNewTerm = !definition.declares("deduplicates") && random.nextInt(COMMANDS_PER_NEW_TERM) == 0;
            Object newTerm = isNewTerm ? library.call("getNewTermOperation", machine) : null;
            return newTerm == null ? operation.call(random, machine) : newTerm;
        };
        definition.objectSnapshots(library::takeSnapshot, library::installSnapshot);
        return new Machine<>(definition).applyEntry(library::runOperation).replays()
                .close(machine -> library.call("onRaftNodeTerminate", machine))
                .invariant("snapshot chunks must not change, because MicroRaft keeps and sends them;\n"
                        + "copy the data in takeSnapshot and installSnapshot", machine -> library.areChunksIntact())
                .invariant("operations must not change, because MicroRaft sends them to slow followers later;\n"
                        + "copy their data in runOperation", machine -> library.areOperationsIntact());
    }

    private <M> M start(M machine) throws Exception {
        Class<?> type = machine == null ? null : machine.getClass();
        if (Reflection.supertype(type, STATE_MACHINE) == null) {
            throw new Misuse(type + " does not implement " + STATE_MACHINE + "; for other machines, use Machine.of");
        }
        methods.clear();
        Stream.of(STATE_MACHINE, LIFECYCLE).map(name -> Reflection.supertype(type, name)).filter(Objects::nonNull)
                .flatMap(owner -> Stream.of(owner.getMethods()))
                .forEach(method -> methods.put(method.getName(), method));
        keptChunks = null;
        keptOperations.clear();
        call("onRaftNodeStart", machine);
        return machine;
    }

    private Object runOperation(Object machine, Machine.Entry<Object> entry) throws Exception {
        keptOperations.add(new KeptOperation(entry.command(), definition.encode.call(entry.command())));
        try {
            return call("runOperation", machine, entry.index(), entry.command());
        } catch (Exception error) {
            // MicroRaft hands the exception to the client, and continues with the next entry.
            return error;
        }
    }

    private List<Object> takeSnapshot(Object machine, long index) throws Exception {
        List<Object> chunks = new ArrayList<>();
        call("takeSnapshot", machine, index, (Consumer<Object>) chunks::add);
        if (chunks.isEmpty()) {
            throw new Misuse("takeSnapshot emitted no chunk; emit one even for an empty state\n"
                    + "  MicroRaft stores only chunks, so it would compact the log without a snapshot");
        }
        keep(chunks);
        // A follower may fetch each chunk from another node, but a restore here gets all from one replica.
        if (chunks.size() > 1) {
            definition.omitted.add("the division of a snapshot into chunks");
        }
        return chunks;
    }

    private void installSnapshot(Object machine, long index, long term, InputStream source) throws Exception {
        keep(ObjectDecoder.decode(source.readAllBytes()));
        call("installSnapshot", machine, index, new ArrayList<>(keptChunks));
    }

    /** MicroRaft keeps the objects of the latest snapshot in its log, without copying them. */
    private void keep(List<Object> chunks) {
        keptChunks = chunks;
        keptContent = Dump.content(chunks);
    }

    private boolean areChunksIntact() {
        return keptChunks == null || keptContent.equals(Dump.content(keptChunks));
    }

    /** The log holds the very objects that runOperation gets. What counts is what a transport would send. */
    private boolean areOperationsIntact() throws Exception {
        for (KeptOperation kept : keptOperations) {
            if (!Arrays.equals(kept.encoding(), definition.encode.call(kept.operation()))) {
                return false;
            }
        }
        while (keptOperations.size() > KEPT_OPERATIONS) {
            keptOperations.remove();
        }
        return true;
    }

    private Object call(String name, Object machine, Object... arguments) throws Exception {
        // The lifecycle methods are optional.
        return methods.containsKey(name) ? Reflection.invoke(methods.get(name), machine, arguments) : null;
    }
}
