package whitewater;

import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Answers the requests of the state machine protocol, from Whitewater or from a file. It hosts one replica. */
final class MachineServer<M, C> {
    private static final int PROTOCOL = 1;

    private final Definition<M, C> definition;
    private Replica<M, C> replica;
    private volatile Long callStartNanos;

    MachineServer(Definition<M, C> definition) {
        definition.complete();
        this.definition = definition;
    }

    /** Returns false if there is no source of requests. If Whitewater is that source, this never returns. */
    static boolean serveIfAsked(Definition<?, ?> definition) {
        MachineServer<?, ?> server = new MachineServer<>(definition);
        String calls = variable("WHITEWATER_CALLS");
        if (!calls.isEmpty()) {
            try (InputStream input = new FileInputStream(calls)) {
                server.replay(new JsonReader(input), System.err);
            } catch (IOException error) {
                throw new Misuse("WHITEWATER_CALLS=" + calls + ": " + error.getMessage()
                        + "; name a file of calls that Whitewater wrote, or unset the variable");
            }
        } else if (!variable("WHITEWATER_MACHINE").isEmpty()) {
            // Neither the machine's threads nor the rest of a test may keep the process alive.
            System.exit(server.serveStandardStreams());
        }
        return !calls.isEmpty();
    }

    static String variable(String name) {
        return System.getenv().getOrDefault(name, "");
    }

    void replay(JsonReader input, PrintStream messages) throws IOException {
        for (Fields request = next(input); request != null; request = next(input)) {
            if (request.get("copy_of") instanceof String source && request.get("dir") instanceof String dir) {
                // The previous replica may write to the folder when it closes.
                discard();
                Folders.replace(Path.of(dir), Path.of(source));
            }
            Map<String, Object> response = answer(request);
            Stream.of("error", "invariant").map(response::get).filter(Objects::nonNull).forEach(messages::println);
        }
        discard();
    }

    Map<String, Object> answer(Fields request) {
        Map<String, Object> response = new LinkedHashMap<>();
        response.put("reply", request.text("call"));
        try {
            dispatch(request, response);
        } catch (Throwable error) {
            response.put("error", error instanceof Misuse ? error.getMessage() : Stacks.describe(error));
            // A shutdown excuses an exception, but not a failed assertion.
            if (error instanceof Error) {
                response.remove("interrupted");
            }
        }
        // A shutdown may have interrupted this thread, which the next call must not notice.
        Thread.interrupted();
        return response;
    }

    private void dispatch(Fields request, Map<String, Object> response) throws Exception {
        String call = request.text("call");
        if (call.equals("hello")) {
            if (request.number("protocol") != PROTOCOL) {
                throw new Misuse("this client speaks only protocol " + PROTOCOL + "; update the package whitewater");
            }
            response.putAll(definition.hello);
        } else if (call.equals("start")) {
            discard();
            replica = new Replica<>(definition, request);
            replica.handle(request, response);
            // Only `start` can report these, so it includes what earlier replicas have met in their later states.
            response.put("omitted", definition.omitted);
        } else if (replica != null) {
            replica.handle(request, response);
        } else if (!call.equals("stop")) {
            throw new Misuse("received `" + call + "` before `start`");
        }
    }

    private void discard() {
        try {
            if (replica != null) {
                replica.close();
            }
        } catch (Exception | AssertionError error) {
            // The replica may belong to an earlier run, so a replay would not reproduce this.
        }
        replica = null;
    }

    /** Returns the exit status. */
    private int serveStandardStreams() {
        System.out.println();
        System.setOut(System.err);
        System.setIn(InputStream.nullInputStream());
        JsonReader input = new JsonReader(new FileInputStream(FileDescriptor.in));
        OutputStream output = new FileOutputStream(FileDescriptor.out);
        logHangs();
        try {
            for (Fields request = next(input); request != null; request = next(input)) {
                callStartNanos = System.nanoTime();
                JsonWriter response = new JsonWriter().value(answer(request));
                callStartNanos = null;
                System.err.flush();
                response.writeLineTo(output);
            }
        } catch (IOException error) {
            System.err.println("error: " + error.getMessage() + "; only `whitewater test` should start this program");
            return 2;
        }
        discard();
        return 0;
    }

    private static Fields next(JsonReader input) throws IOException {
        Map<String, Object> request = input.nextObject();
        if (request != null && !(request.get("call") instanceof String)) {
            throw new IOException("an object with the fields " + request.keySet() + " is not a call");
        }
        return request == null ? null : new Fields(request);
    }

    /** Prints the stack of a slow call. If that times out, Whitewater shows the end of the log. */
    private void logHangs() {
        String timeout = variable("WHITEWATER_STEP_TIMEOUT_MS");
        if (timeout.isEmpty()) {
            return;
        }
        long period = Math.max(1, Long.parseLong(timeout) / 4);
        Thread watched = Thread.currentThread();
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(() -> {
            Long start = callStartNanos;
            if (start != null && TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start) > 2 * period) {
                callStartNanos = null;
                System.err.println("the call is still at" + Stacks.frames(watched.getStackTrace()));
            }
        }, period, period, TimeUnit.MILLISECONDS);
    }
}
