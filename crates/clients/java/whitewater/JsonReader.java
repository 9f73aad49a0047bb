package whitewater;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Parses a stream of JSON objects into Map, List, String, Long, Double, Boolean and null. */
final class JsonReader {
    private static final int END = -1;

    private final InputStream input;
    private final byte[] buffer;
    private int position;
    private int limit;
    private byte[] token = new byte[64];
    private int line = 1;

    JsonReader(InputStream input) {
        this.input = input;
        buffer = new byte[1 << 16];
    }

    JsonReader(byte[] text) {
        input = InputStream.nullInputStream();
        buffer = text;
        limit = text.length;
    }

    /** Returns null at the end of the input. Never waits for input beyond the closing brace. */
    Map<String, Object> nextObject() throws IOException {
        return skipSpace() == END ? null : object();
    }

    private Object value() throws IOException {
        return switch (skipSpace()) {
            case '{' -> object();
            case '[' -> array();
            case '"' -> string();
            case 't' -> literal("true", Boolean.TRUE);
            case 'f' -> literal("false", Boolean.FALSE);
            case 'n' -> literal("null", null);
            default -> number();
        };
    }

    private Map<String, Object> object() throws IOException {
        expect('{');
        Map<String, Object> fields = new LinkedHashMap<>();
        if (!accept('}')) {
            do {
                String name = string();
                expect(':');
                fields.put(name, value());
            } while (accept(','));
            expect('}');
        }
        return fields;
    }

    private List<Object> array() throws IOException {
        expect('[');
        List<Object> items = new ArrayList<>();
        if (!accept(']')) {
            do {
                items.add(value());
            } while (accept(','));
            expect(']');
        }
        return items;
    }

    private String string() throws IOException {
        expect('"');
        String part = unescapedPart();
        if (next() == '"') {
            return part;
        }
        StringBuilder text = new StringBuilder(part);
        do {
            text.append(escape()).append(unescapedPart());
        } while (next() != '"');
        return text.toString();
    }

    private String unescapedPart() throws IOException {
        int length = 0;
        while (peek() != '"' && peek() != '\\') {
            length = takeIntoToken(length);
        }
        return new String(token, 0, length, StandardCharsets.UTF_8);
    }

    private char escape() throws IOException {
        int letter = next();
        if (letter != 'u') {
            int index = "\"\\/bfnrt".indexOf(letter);
            if (index < 0) {
                throw error("an escape sequence");
            }
            return "\"\\/\b\f\n\r\t".charAt(index);
        }
        int code = 0;
        for (int i = 0; i < 4; i++) {
            int digit = Character.digit(next(), 16);
            if (digit < 0) {
                throw error("a hexadecimal digit");
            }
            code = code * 16 + digit;
        }
        return (char) code;
    }

    private Object number() throws IOException {
        int length = 0;
        long value = 0;
        boolean isInteger = true;
        for (int c = peek(); c >= '0' && c <= '9' || "+-.eE".indexOf(c) >= 0; c = peek()) {
            if (c >= '0' && c <= '9') {
                // Seeds are unsigned 64-bit numbers, and wrapping keeps all of their bits.
                value = value * 10 + c - '0';
            } else if (c != '-' || length > 0) {
                isInteger = false;
            }
            length = takeIntoToken(length);
        }
        if (isInteger && length > 0 && token[length - 1] != '-') {
            return token[0] == '-' ? -value : value;
        }
        try {
            return Double.valueOf(new String(token, 0, length, StandardCharsets.US_ASCII));
        } catch (NumberFormatException notANumber) {
            throw error("a value");
        }
    }

    private Object literal(String word, Object value) throws IOException {
        for (int i = 0; i < word.length(); i++) {
            if (next() != word.charAt(i)) {
                throw error(word);
            }
        }
        return value;
    }

    private int takeIntoToken(int length) throws IOException {
        if (length == token.length) {
            token = Arrays.copyOf(token, 2 * length);
        }
        token[length] = (byte) next();
        return length + 1;
    }

    private void expect(char symbol) throws IOException {
        if (!accept(symbol)) {
            throw error("'" + symbol + "'");
        }
    }

    private boolean accept(char symbol) throws IOException {
        if (skipSpace() != symbol) {
            return false;
        }
        position++;
        return true;
    }

    private int skipSpace() throws IOException {
        int c = peek();
        while (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
            line += c == '\n' ? 1 : 0;
            position++;
            c = peek();
        }
        return c;
    }

    private int next() throws IOException {
        if (peek() == END) {
            throw error("more input");
        }
        return buffer[position++] & 0xff;
    }

    private int peek() throws IOException {
        if (position == limit) {
            position = 0;
            limit = Math.max(0, input.read(buffer));
        }
        return position < limit ? buffer[position] & 0xff : END;
    }

    private IOException error(String expected) {
        return new IOException("line " + line + " of the input is not a JSON object: expected " + expected);
    }
}
