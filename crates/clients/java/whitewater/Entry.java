package whitewater;

import java.util.List;

/**
 * A log entry: a client command, a configuration, or a no-op if both are null.
 *
 * <p>The checks ignore {@code payload}, which is stored with the entry and returned after a restart. It is null, a
 * string, or with {@link Program#objectsByReference} any object. The entries of a preloaded disk have none.
 */
public record Entry(long index, long term, String command, Members members, Object payload) {
    /** An entry with a client command, or a no-op if the command is null. */
    public Entry(long index, long term, String command) {
        this(index, term, command, null, null);
    }

    static Entry read(long index, Object json, References references) {
        Fields fields = Fields.of(json);
        return new Entry(index, fields.number("term"), fields.text("command"), Members.read(fields.get("members")),
                references.decodePayload(fields.text("payload")));
    }

    /** Writes the fields that replace a log starting at index {@code from}. */
    static void writeSuffix(JsonWriter json, long from, List<Entry> entries, References references) {
        json.field("from", from).key("entries").open('[');
        long expected = from;
        for (Entry entry : entries) {
            // The protocol carries only the first index, so a gap would silently renumber the entries.
            if (entry.index != expected) {
                throw new IllegalArgumentException("entry " + entry.index + " is in the place of entry " + expected
                        + "; entries must be consecutive from index " + from);
            }
            entry.write(json, references);
            expected++;
        }
        json.close(']');
    }

    void write(JsonWriter json, References references) {
        json.open('{').field("term", term).optional("command", command);
        if (members != null) {
            members.write(json.key("members"));
        }
        json.optional("payload", references.encodePayload(payload)).close('}');
    }
}
