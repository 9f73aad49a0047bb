package whitewater;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.Map;

/** Builds JSON text in a reusable buffer, and inserts the commas. The text is ASCII. */
final class JsonWriter {
    private byte[] bytes = new byte[1 << 7];
    private int length;

    int length() {
        return length;
    }

    @Override
    public String toString() {
        return new String(bytes, 0, length, StandardCharsets.US_ASCII);
    }

    void truncate(int newLength) {
        length = newLength;
    }

    void writeLineTo(OutputStream output) throws IOException {
        put('\n');
        output.write(bytes, 0, length);
    }

    JsonWriter open(char bracket) {
        return separate().put(bracket);
    }

    JsonWriter close(char bracket) {
        return put(bracket);
    }

    JsonWriter key(String name) {
        return string(name).put(':');
    }

    JsonWriter field(String name, long number) {
        return key(name).number(number);
    }

    /** Writes nothing if the value is null. */
    JsonWriter optional(String name, Object value) {
        return value == null ? this : key(name).value(value);
    }

    JsonWriter number(long number) {
        return separate().put(Long.toString(number));
    }

    JsonWriter string(String text) {
        separate().put('"');
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c == '"' || c == '\\') {
                put('\\').put(c);
            } else if (c == '\n') {
                // Reports show a state's text as it was written.
                put('\\').put('n');
            } else if (c >= ' ' && c <= '~') {
                put(c);
            } else {
                // Whitewater reads UTF-8, which cannot represent half of a surrogate pair.
                int code = isUnpairedSurrogate(text, i) ? 0xfffd : c;
                put('\\').put('u').put(Integer.toHexString(0x10000 | code).substring(1));
            }
        }
        return put('"');
    }

    JsonWriter value(Object value) {
        if (value instanceof String text) {
            return string(text);
        } else if (value == null || value instanceof Boolean || isJsonNumber(value)) {
            return separate().put(String.valueOf(value));
        } else if (value instanceof Collection<?> items) {
            open('[');
            for (Object item : items) {
                value(item);
            }
            return close(']');
        } else if (value instanceof Map<?, ?> fields) {
            open('{');
            for (Map.Entry<?, ?> field : fields.entrySet()) {
                key(String.valueOf(field.getKey())).value(field.getValue());
            }
            return close('}');
        }
        throw new IllegalArgumentException("this " + value.getClass().getName() + " is not a JSON value; "
                + "use maps, lists, strings, finite numbers and booleans, or call Program.objectsByReference()");
    }

    private static boolean isJsonNumber(Object value) {
        return value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte
                || (value instanceof Double || value instanceof Float)
                && Double.isFinite(((Number) value).doubleValue());
    }

    static boolean isUnpairedSurrogate(String text, int index) {
        char c = text.charAt(index);
        return Character.isHighSurrogate(c) && text.codePointAt(index) == c
                || Character.isLowSurrogate(c) && text.codePointBefore(index + 1) == c;
    }

    private JsonWriter separate() {
        int last = length == 0 ? '[' : bytes[length - 1];
        return last == '[' || last == '{' || last == ':' ? this : put(',');
    }

    private JsonWriter put(String ascii) {
        for (int i = 0; i < ascii.length(); i++) {
            put(ascii.charAt(i));
        }
        return this;
    }

    private JsonWriter put(char ascii) {
        if (length == bytes.length) {
            bytes = Arrays.copyOf(bytes, 2 * length);
        }
        bytes[length++] = (byte) ascii;
        return this;
    }
}
