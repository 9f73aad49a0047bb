package whitewater;

import java.util.List;

/** One atomic record for {@link Node#write}. A crash keeps or loses all of its parts. */
public final class Write {
    private Long term;
    private int vote;
    private long from;
    private List<Entry> entries;
    private Snapshot snapshot;

    /** Stores the term and the vote, which is 0 if there is none. */
    public Write term(long term, int vote) {
        this.term = term;
        this.vote = vote;
        return this;
    }

    /** Replaces the log starting at index {@code from}. Without entries, it only truncates. */
    public Write entries(long from, List<Entry> entries) {
        this.from = from;
        this.entries = entries;
        return this;
    }

    /** Replaces the log up to the snapshot's last index. */
    public Write snapshot(Snapshot snapshot) {
        this.snapshot = snapshot;
        return this;
    }

    void write(JsonWriter json, References references) {
        json.open('{').optional("term", term).optional("vote", vote == 0 ? null : vote);
        if (entries != null) {
            Entry.writeSuffix(json, from, entries, references);
        }
        if (snapshot != null) {
            snapshot.write(json.key("snapshot"), references);
        }
        json.close('}');
    }
}
