package whitewater;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;

/** Feeds events to a session in memory. In events and responses, a single quote stands for a double quote. */
final class Harness {
    private Harness() { }

    /** A follower in term 0 that ignores all events. */
    static class Idle extends Node {
        @Override
        protected void started(Start start) { }

        @Override
        protected void message(int from, Object message) { }

        @Override
        protected void request(String command, boolean readOnly) { }

        @Override
        protected State state() {
            return new State(Role.FOLLOWER, 0, 0, 0);
        }
    }

    static List<String> responses(Program program, Supplier<Node> newNode, String... events) {
        return serve(new Session(program, newNode), String.join("\n", events)).lines().toList();
    }

    /** Returns the response to one event, which must not be a panic. */
    static Fields exchange(Session session, String event) throws IOException {
        Fields response = Fields.of(reader(serve(session, event)).nextObject());
        assertEquals(null, response.get("panic"));
        return response;
    }

    private static String serve(Session session, String events) {
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        try {
            session.serve(reader(events), new Output(output));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        return output.toString(StandardCharsets.UTF_8).replace('"', '\'');
    }

    static JsonReader reader(String text) {
        // Short reads put the end of the buffer inside every kind of token.
        return new JsonReader(new ByteArrayInputStream(text.replace('\'', '"').getBytes(StandardCharsets.UTF_8)) {
            @Override
            public synchronized int read(byte[] bytes, int offset, int length) {
                return super.read(bytes, offset, Math.min(length, 3));
            }
        });
    }

    /** An event for node 1 at time 0, unless {@code fields}, which start with a comma, say otherwise. */
    static String event(String name, String fields) {
        return "{'" + name + "':{'node':1,'now':0" + fields + "}}";
    }

    static String start(String fields) {
        return event("start", ",'voters':3,'heartbeat':50,'election_timeout':[150,300],'luck':7,'options':{}"
                + ",'term':0,'log':[]" + fields);
    }

    static String request(String command) {
        return event("request", ",'command':'" + command + "','read_only':false");
    }

    static void assertEquals(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("\nexpected " + expected + "\n     got " + actual);
        }
    }

    static void assertContains(String text, String part) {
        if (!text.contains(part)) {
            throw new AssertionError("\nexpected " + part + "\n      in " + text);
        }
    }
}
