package whitewater;

import java.io.InputStream;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** Tests a MicroRaft {@code StateMachine}. It uses reflection, so this file compiles without that library. */
public final class MicroRaft {
    private static final String STATE_MACHINE = "io.microraft.statemachine.StateMachine";
    private static final String LIFECYCLE = "io.microraft.lifecycle.RaftNodeLifecycleAware";
    private static final int COMMANDS_PER_NEW_TERM = 16;

    // These describe the current replica. A process has one at a time.
    private final Map<String, Method> methods = new HashMap<>();
    private List<Object> installedChunks;
    private Object installedContent;

    private MicroRaft() { }

    /** Like {@link Machine#of}, with apply and snapshots in place. {@code operation} draws what a client replicates. */
    public static <M> Machine<M, Object> machine(
            Calls.Unary<Env, M> start, Calls.Binary<MachineRandom, M, Object> operation) {
        MicroRaft library = new MicroRaft();
        Definition<M, Object> definition = new Definition<>(start, operation);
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
                .invariant("installed snapshot chunks must not change, because MicroRaft sends them to other nodes; "
                        + "copy their content in installSnapshot", machine -> library.areChunksIntact());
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
        installedChunks = null;
        call("onRaftNodeStart", machine);
        return machine;
    }

    private Object runOperation(Object machine, Machine.Entry<Object> entry) {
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
        // The new snapshot replaces the installed one in MicroRaft's log.
        installedChunks = null;
        return chunks;
    }

    private void installSnapshot(Object machine, long index, long term, InputStream source) throws Exception {
        installedChunks = ObjectDecoder.decode(source.readAllBytes());
        installedContent = Dump.content(installedChunks);
        call("installSnapshot", machine, index, new ArrayList<>(installedChunks));
    }

    private boolean areChunksIntact() {
        return installedChunks == null || installedContent.equals(Dump.content(installedChunks));
    }

    private Object call(String name, Object machine, Object... arguments) throws Exception {
        // The lifecycle methods are optional.
        return methods.containsKey(name) ? Reflection.invoke(methods.get(name), machine, arguments) : null;
    }
}
