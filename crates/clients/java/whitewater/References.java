package whitewater;

import java.util.ArrayList;
import java.util.List;

/** Converts messages and payloads to what the protocol carries: the values themselves, or indexes into a table. */
final class References {
    private final boolean isDeclared;
    private boolean isPortable;
    // Objects stay until the run ends, because the network can duplicate a message at any time.
    private final List<Object> objects = new ArrayList<>();

    References(boolean isDeclared) {
        this.isDeclared = isDeclared;
    }

    void setPortable(boolean portable) {
        isPortable = portable;
    }

    void writeMessage(JsonWriter json, Object message) {
        try {
            json.value(isEnabled() ? add(message) : message);
        } catch (IllegalArgumentException error) {
            throw isPortable ? notPortable(message, "send its encoding as a string or another JSON value") : error;
        }
    }

    Object decodeMessage(Object json) {
        return isEnabled() ? objects.get(((Long) json).intValue()) : json;
    }

    String encodePayload(Object payload) {
        if (payload == null) {
            return null;
        } else if (isEnabled()) {
            return Integer.toString(add(payload));
        } else if (payload instanceof String text) {
            return text;
        } else if (isPortable) {
            throw notPortable(payload, "store its encoding as a string");
        }
        throw new IllegalArgumentException("the payload is a " + payload.getClass().getName()
                + "; use a string, or call Program.objectsByReference()");
    }

    Object decodePayload(String text) {
        return isEnabled() && text != null ? objects.get(Integer.parseInt(text)) : text;
    }

    private boolean isEnabled() {
        return isDeclared && !isPortable;
    }

    private static IllegalArgumentException notPortable(Object object, String remedy) {
        return new IllegalArgumentException("AdapterError: this " + object.getClass().getName()
                + " cannot reach another release; if Start.isPortable(), " + remedy);
    }

    private int add(Object object) {
        objects.add(object);
        return objects.size() - 1;
    }
}
