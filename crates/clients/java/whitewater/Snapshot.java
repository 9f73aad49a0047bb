package whitewater;

/**
 * A snapshot: the last entry that it covers, and a state name from {@link Node#capture}.
 *
 * <p>{@code members} and {@code payload} may be null. They are stored with the snapshot and returned after a restart.
 * A payload is a string, or with {@link Program#objectsByReference} any object.
 */
public record Snapshot(long lastIndex, long lastTerm, String state, Members members, Object payload) {
    /** A snapshot without a configuration or payload. */
    public Snapshot(long lastIndex, long lastTerm, String state) {
        this(lastIndex, lastTerm, state, null, null);
    }

    static Snapshot read(Object json, References references) {
        if (json == null) {
            return null;
        }
        Fields fields = Fields.of(json);
        return new Snapshot(fields.number("last_index"), fields.number("last_term"), fields.text("state"),
                Members.read(fields.get("members")), references.decodePayload(fields.text("payload")));
    }

    void write(JsonWriter json, References references) {
        json.open('{').field("last_index", lastIndex).field("last_term", lastTerm).key("state").string(state);
        if (members != null) {
            members.write(json.key("members"));
        }
        json.optional("payload", references.encodePayload(payload)).close('}');
    }
}
