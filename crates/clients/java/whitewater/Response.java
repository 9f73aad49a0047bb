package whitewater;

import java.io.IOException;
import java.io.OutputStream;
import java.util.function.Consumer;

/** The response to the current event. Effects are encoded at once, so an encoding error points at its caller. */
final class Response {
    private final JsonWriter json = new JsonWriter();
    private boolean hasEffects;
    private Throwable failure;

    void effect(String name) {
        append(unused -> json.string(name));
    }

    void effect(String name, Consumer<JsonWriter> value) {
        append(unused -> {
            value.accept(json.open('{').key(name));
            json.close('}');
        });
    }

    /** Fails the step. The first failure is kept, because later ones are usually its consequences. */
    void fail(Throwable error) {
        if (failure == null) {
            failure = error;
        }
    }

    void begin() {
        json.truncate(0);
        json.open('{');
        hasEffects = false;
        failure = null;
    }

    /** Ends the effects, and adds either the other fields or the failure. */
    void finish(Consumer<JsonWriter> fields) {
        if (hasEffects) {
            json.close(']');
        }
        int length = json.length();
        if (failure == null) {
            try {
                fields.accept(json);
            } catch (RuntimeException error) {
                fail(error);
            }
        }
        if (failure != null) {
            json.truncate(length);
            json.key("panic").string(Stacks.describe(failure));
        }
        json.close('}');
    }

    void writeTo(OutputStream output) throws IOException {
        json.writeLineTo(output);
    }

    private void append(Consumer<JsonWriter> effect) {
        // As in a real crash, nothing happens after a failure.
        if (failure != null) {
            return;
        }
        int length = json.length();
        try {
            effect.accept(hasEffects ? json : json.key("effects").open('['));
            hasEffects = true;
        } catch (RuntimeException | Error error) {
            // Libraries often catch what their transport or storage throws. The step must fail anyway.
            failure = error;
            json.truncate(length);
            throw error;
        }
    }
}
