package whitewater;

/** Describes a message to the checks, which never inspect the message itself. Each term is the sender's. */
public final class Metadata {
    private final String kind;
    private final Long term;
    private Boolean granted;
    private Long acknowledged;
    private Long prevLogIndex;
    private Integer entries;
    private Long commitIndex;
    private long[] logPosition;
    private Long payloadSize;

    private Metadata(String kind, Long term) {
        this.kind = kind;
        this.term = term;
    }

    /** A RequestVote request. */
    public static Metadata requestVote(long term) {
        return new Metadata("request_vote", term);
    }

    /** A reply to RequestVote. */
    public static Metadata requestVoteReply(long term, boolean granted) {
        return new Metadata("request_vote_reply", term).granted(granted);
    }

    /** An AppendEntries request with this number of entries. */
    public static Metadata appendEntries(long term, long prevLogIndex, int entries, long commitIndex) {
        Metadata metadata = new Metadata("append_entries", term);
        metadata.prevLogIndex = prevLogIndex;
        metadata.entries = entries;
        metadata.commitIndex = commitIndex;
        return metadata;
    }

    /** A successful reply to AppendEntries or InstallSnapshot: the leader's log is durable up to this index. */
    public static Metadata appendAccepted(long term, long acknowledged) {
        return new Metadata("append_entries_reply", term).granted(true).acknowledged(acknowledged);
    }

    /** A failed reply to AppendEntries or InstallSnapshot. */
    public static Metadata appendRejected(long term) {
        return new Metadata("append_entries_reply", term).granted(false);
    }

    /** An InstallSnapshot request. */
    public static Metadata installSnapshot(long term, long lastIndex) {
        Metadata metadata = new Metadata("install_snapshot", term);
        metadata.prevLogIndex = lastIndex;
        return metadata;
    }

    /** Any other message, such as {@code PreVote}: up to 32 letters and digits, starting with a capital letter. */
    public static Metadata custom(String kind, long term) {
        return new Metadata(kind, term);
    }

    /** A custom message that has no term. */
    public static Metadata custom(String kind) {
        return new Metadata(kind, null);
    }

    /** For a custom reply: whether the request, such as a pre-vote, was granted. */
    public Metadata granted(boolean isGranted) {
        granted = isGranted;
        return this;
    }

    /** For a custom reply: the index up to which the sender has persisted the leader's log. */
    public Metadata acknowledged(long index) {
        acknowledged = index;
        return this;
    }

    /**
     * For a request: its lastLogIndex and lastLogTerm, or its prevLogIndex and prevLogTerm. Explanations need them to
     * tell a wrong request from a wrong response.
     */
    public Metadata logPosition(long index, long entryTerm) {
        logPosition = new long[] {index, entryTerm};
        return this;
    }

    /** Sets the simulated size of the entries or the snapshot data, such as that of one chunk. */
    public Metadata payloadSize(long bytes) {
        payloadSize = bytes;
        return this;
    }

    void writePayloadSize(Response response) {
        if (payloadSize != null) {
            response.effect("set_payload_size", json -> json.number(payloadSize));
        }
    }

    void writeFields(JsonWriter json) {
        json.key("kind").string(kind).optional("term", term).optional("granted", granted);
        json.optional("acknowledged", acknowledged).optional("prev_log_index", prevLogIndex);
        json.optional("entries", entries).optional("commit_index", commitIndex);
        if (logPosition != null) {
            json.key("log_position").open('[').number(logPosition[0]).number(logPosition[1]).close(']');
        }
    }
}
