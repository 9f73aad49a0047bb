package whitewater;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** A state machine from one start to the next. It makes each call, with its faults, and fills in the response. */
final class Replica<M, C> {
    private static final long MAX_INTERRUPT_LEAD_MILLIS = 1000;

    private final Definition<M, C> definition;
    private final Env env;
    private final Dump dump;
    private M machine;
    private long lastIndex;
    private Calls.Persist pending;
    private FutureTask<Void> shutdown;
    private Fields request;
    private Map<String, Object> response;

    Replica(Definition<M, C> definition, Fields start) {
        this.definition = definition;
        env = new Env(start.integer("node"), start.text("dir"));
        dump = new Dump(start.text("dir"), definition.omit, definition.omitted);
    }

    void handle(Fields newRequest, Map<String, Object> newResponse) throws Exception {
        request = newRequest;
        response = newResponse;
        String call = request.text("call");
        env.beginCall(request);
        armFaults();
        try {
            switch (call) {
                case "start" -> start();
                case "generate" -> generate();
                case "apply" -> apply();
                case "snapshot", "persist", "restore" -> handleSnapshot(call);
                case "lead" -> definition.lead.call(machine, request.flag("leader"));
                case "stop" -> close();
                default -> throw new Misuse("unknown call `" + call + "`; update the package whitewater");
            }
        } finally {
            env.disarm();
        }
        boolean isCutShort = response.containsKey("interrupted") || response.containsKey("declined");
        if (List.of("start", "apply", "restore", "lead").contains(call) && !isCutShort && !request.flag("skip_state")) {
            observe();
        }
        if (List.of("persist", "restore").contains(call) && !isCutShort && definition.applied != null) {
            response.put("applied", definition.applied.call(machine));
        }
    }

    void close() throws Exception {
        M closing = machine;
        machine = null;
        releaseSnapshot();
        if (shutdown != null) {
            shutdown.get();
        }
        // There is no machine if it failed to start, or is already closed.
        if (closing != null && definition.close != null) {
            definition.close.call(closing);
        }
    }

    private void start() throws Exception {
        machine = definition.start.call(env);
        if (machine == null) {
            throw new Misuse("the test's first function returned null; return a new state machine");
        }
        if (definition.applied != null) {
            lastIndex = definition.applied.call(machine);
            response.put("applied", lastIndex);
        }
    }

    private void generate() throws Exception {
        C command = definition.command.call(new MachineRandom(request), machine);
        if (command == null) {
            throw new Misuse("the test's second function returned null; return a command in every state");
        }
        response.put("text", definition.describe.call(command));
        response.put("command", Base64.getEncoder().encodeToString(definition.encode.call(command)));
    }

    private void apply() throws Exception {
        List<Machine.Entry<C>> entries = new ArrayList<>();
        for (Object item : request.list("entries")) {
            Fields entry = Fields.of(item);
            String data = entry.text("command");
            C command = data == null ? null : definition.decode.call(Base64.getDecoder().decode(data));
            entries.add(new Machine.Entry<>(entry, command));
            lastIndex = entry.number("index");
        }
        List<Object> results = new ArrayList<>();
        definition.apply.call(machine, List.copyOf(entries), result -> {
            // The selector may assume the type of a command's result.
            boolean isCommand = results.size() < entries.size() && entries.get(results.size()).command() != null;
            results.add(dump.result(isCommand ? select(result) : result));
        });
        if (results.size() != entries.size()) {
            throw new Misuse("a batch must have one response for each entry\n  entries: " + entries.size()
                    + ", responses: " + results.size());
        }
        response.put("results", results);
    }

    private Object select(Object result) {
        try {
            return definition.result.call(result);
        } catch (Exception error) {
            throw new Misuse("the function given to result(...) failed: " + Stacks.describe(error));
        }
    }

    private void handleSnapshot(String call) throws Exception {
        SnapshotStreams streams = new SnapshotStreams(request);
        try {
            switch (call) {
                case "snapshot" -> snapshot();
                case "persist" -> persist(streams);
                default -> restore(streams);
            }
        } catch (Exception error) {
            // An exception is the right answer to a failed stream. An intact snapshot must be restored.
            if (!streams.hasFailed() && (call.equals("restore") || !(error instanceof Machine.Declined))) {
                throw error;
            }
            response.put("declined", Objects.toString(error.getMessage(), error.toString()));
        } finally {
            response.put("stream_failed", streams.hasFailed());
        }
    }

    private void snapshot() throws Exception {
        releaseSnapshot();
        pending = definition.snapshot.call(machine, lastIndex);
    }

    private void persist(SnapshotStreams streams) throws Exception {
        if (pending == null) {
            throw new Misuse("there is no snapshot to persist; return one, or throw Machine.Declined");
        }
        ByteArrayOutputStream data = new ByteArrayOutputStream();
        try {
            pending.writeTo(streams.sink(data));
        } finally {
            releaseSnapshot();
        }
        response.put("data", Base64.getEncoder().encodeToString(data.toByteArray()));
    }

    private void restore(SnapshotStreams streams) throws Exception {
        InputStream source = streams.source(Base64.getDecoder().decode(request.text("data")));
        definition.restore.call(machine, request.number("index"), request.number("term"), source);
        lastIndex = request.number("index");
    }

    private void releaseSnapshot() throws Exception {
        Calls.Persist released = pending;
        pending = null;
        if (released != null) {
            released.release();
        }
    }

    private void observe() throws Exception {
        try {
            response.put("state", dump.state(definition.state.call(machine)));
        } catch (Dump.TooLarge error) {
            response.put("state_too_large", true);
        }
        for (Map.Entry<String, Calls.Unary<M, Boolean>> invariant : definition.invariants) {
            try {
                if (!invariant.getValue().call(machine)) {
                    response.putIfAbsent("invariant", invariant.getKey());
                }
            } catch (Exception | AssertionError error) {
                response.putIfAbsent("invariant", invariant.getKey() + ": " + Stacks.describe(error));
            }
        }
    }

    private void armFaults() {
        int interruptAt = request.integer("interrupt_at");
        if (interruptAt == 1) {
            interrupt();
        } else if (interruptAt > 1) {
            env.arm(interruptAt - 1, this::interrupt);
        } else {
            env.arm(request.object("crash").integer("at"), this::crash);
        }
    }

    private void crash() {
        try {
            Folders.replace(Path.of(request.object("crash").text("dir")), env.dir());
            response.put("crashed", true);
        } catch (IOException error) {
            // The machine might catch an exception.
            response.put("error", "cannot copy the replica's folder at a crash point: " + error);
        }
    }

    private void interrupt() {
        M running = machine;
        shutdown = new FutureTask<>(() -> {
            definition.interrupt.call(running);
            return null;
        });
        Thread thread = new Thread(shutdown, "whitewater-shutdown");
        thread.setDaemon(true);
        thread.start();
        // The shutdown may wait for the call, so the call continues as soon as the thread blocks or ends.
        for (int i = 0; i < MAX_INTERRUPT_LEAD_MILLIS && thread.getState() == Thread.State.RUNNABLE; i++) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
        }
        response.put("interrupted", true);
    }
}
