package planted;

import io.microraft.statemachine.StateMachine;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import whitewater.Machine;
import whitewater.MicroRaft;

/** A MicroRaft machine, with the bug that its argument names. */
final class Registry implements StateMachine {
    private final String bug;
    private Map<String, Long> owners = new HashMap<>();
    private int terms;

    private record Claim(String name, List<String> notes) { }

    private Registry(String bug) {
        this.bug = bug;
    }

    public static void main(String[] args) {
        machine(args[0]).serve();
    }

    static Machine<Registry, Object> machine(String bug) {
        return MicroRaft.machine(env -> new Registry(bug),
                (random, registry) -> new Claim(random.text(), new ArrayList<>())).simulatedClock();
    }

    @Override
    public Object runOperation(long index, Object operation) {
        if (!(operation instanceof Claim claim)) {
            return ++terms;
        } else if (owners.putIfAbsent(claim.name(), index) != null) {
            throw new IllegalStateException("already claimed in " + this);
        } else if (bug.equals("edits-operation")) {
            claim.notes().add("granted");
        }
        return index;
    }

    @Override
    public void takeSnapshot(long index, Consumer<Object> chunks) {
        if (bug.equals("no-chunk") && owners.size() == 1) {
            return;
        }
        chunks.accept(bug.equals("live-chunk") ? owners : new HashMap<>(owners));
        chunks.accept(bug.equals("omits-terms") ? 0 : terms);
    }

    @Override
    @SuppressWarnings("unchecked")
    public void installSnapshot(long index, List<Object> chunks) {
        Map<String, Long> chunk = (Map<String, Long>) chunks.get(0);
        owners = bug.equals("adopts-chunk") ? chunk : new HashMap<>(chunk);
        terms = (Integer) chunks.get(1);
    }

    @Override
    public Object getNewTermOperation() {
        return new Object();
    }
}
