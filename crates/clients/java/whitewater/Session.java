package whitewater;

import java.io.IOException;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The event loop: reads each event, passes it to its run and node, and sends the response. */
final class Session {
    static final int SLOTS = 32;
    private static final Consumer<JsonWriter> NO_FIELDS = json -> { };

    private final Program program;
    private final Supplier<? extends Node> newNode;
    private final Run[] runs = new Run[SLOTS];
    private final Response response = new Response();

    Session(Program program, Supplier<? extends Node> newNode) {
        this.program = program;
        this.newNode = newNode;
    }

    void serve(JsonReader input, Output output) throws IOException {
        for (Map<String, Object> line = input.nextObject(); line != null; line = input.nextObject()) {
            if (line.size() != 1 || !(line.values().iterator().next() instanceof Map<?, ?> fields)) {
                throw new IOException("the input " + line + " is not an event: expected one name with its fields");
            }
            Fields event = new Fields(fields);
            output.beginStep();
            response.begin();
            Consumer<JsonWriter> otherFields = NO_FIELDS;
            try {
                otherFields = handle(line.keySet().iterator().next(), event);
            } catch (Throwable error) {
                // Exiting would also fail the run, but would lose the earlier effects and the warmed-up JVM.
                response.fail(error);
            }
            response.finish(otherFields);
            output.send(response, !event.flag("more"));
        }
    }

    /** Returns what writes the fields of the response other than its effects. */
    private Consumer<JsonWriter> handle(String name, Fields event) {
        int slot = event.integer("slot");
        if (name.equals("hello")) {
            return program::writeHello;
        } else if (name.equals("run")) {
            runs[slot] = program.beginRun();
            return NO_FIELDS;
        }
        if (runs[slot] == null) {
            runs[slot] = program.beginRun();
        }
        Run run = runs[slot];
        int id = event.integer("node");
        if (name.equals("start")) {
            Node node = newNode.get();
            boolean isFirst = run.nodes().put(id, node) == null;
            node.attach(run, response, event, isFirst);
        }
        return run.nodes().get(id).step(name, event);
    }
}
