package whitewater;

import java.util.ArrayList;
import java.util.List;

/** Converts messages and payloads to what the protocol carries: the values themselves, or indexes into a table. */
final class References {
    private final boolean isEnabled;
    // Objects stay until the run ends, because the network can duplicate a message at any time.
    private final List<Object> objects = new ArrayList<>();

    References(boolean isEnabled) {
        this.isEnabled = isEnabled;
    }

    Object encodeMessage(Object message) {
        return isEnabled ? add(message) : message;
    }

    Object decodeMessage(Object json) {
        return isEnabled ? objects.get(((Long) json).intValue()) : json;
    }

    String encodePayload(Object payload) {
        if (payload == null) {
            return null;
        } else if (isEnabled) {
            return Integer.toString(add(payload));
        } else if (payload instanceof String text) {
            return text;
        }
        throw new IllegalArgumentException("the payload is a " + payload.getClass().getName()
                + "; use a string, or call Program.objectsByReference()");
    }

    Object decodePayload(String text) {
        return isEnabled && text != null ? objects.get(Integer.parseInt(text)) : text;
    }

    private int add(Object object) {
        objects.add(object);
        return objects.size() - 1;
    }
}
