package whitewater;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Objects;

/** What the checks read after each event. {@link Node#state} returns a new one every time. */
public final class State {
    private static final long[][] NO_PROGRESS = {};

    private final Role role;
    private final long term;
    private final long commitIndex;
    private final long lastApplied;
    private Members members;
    private Long leadsUnheard;
    private Boolean strictLease;
    private long logFrom;
    private List<Entry> log;
    private long[][] progress = NO_PROGRESS;

    /** The arguments are as in figure 2 of the Raft paper. */
    public State(Role role, long term, long commitIndex, long lastApplied) {
        this.role = Objects.requireNonNull(role, "role");
        this.term = term;
        this.commitIndex = commitIndex;
        this.lastApplied = lastApplied;
    }

    /** The active configuration, if the node supports membership changes. */
    public State members(Members active) {
        members = active;
        return this;
    }

    /** With CheckQuorum: the max time that a leader remains leader without hearing from a majority. */
    public State leadsUnheard(long time) {
        leadsUnheard = time;
        return this;
    }

    /** Has every lease read checked. The protocol reference gives the rules. */
    public State strictLease() {
        strictLease = true;
        return this;
    }

    /** The log in memory starting at index {@code from}, if it can differ from what was written. */
    public State log(long from, List<Entry> entries) {
        logFrom = from;
        log = entries;
        return this;
    }

    /** For a leader: its matchIndex and nextIndex for one peer. */
    public State progress(int peer, long matchIndex, long nextIndex) {
        if (peer < 1) {
            throw new IllegalArgumentException("progress of node " + peer + ": node IDs start at 1");
        }
        if (peer > progress.length) {
            progress = Arrays.copyOf(progress, peer);
        }
        progress[peer - 1] = new long[] {matchIndex, nextIndex};
        return this;
    }

    /** Writes the fields of a response that differ from {@code previous}, which is null after a start. */
    void writeChanges(JsonWriter json, State previous, int nodeCount, References references) {
        // An object that is returned twice may have changed in between, and so may the list in `log`.
        boolean isComparable = previous != null && previous != this;
        if (!isComparable || log != null || previous.log != null || !hasSameState(previous)) {
            writeState(json.key("state"), references);
        }
        if (progress.length > 0 && !(isComparable && hasSameProgress(previous))) {
            writeProgress(json.key("progress"), nodeCount);
        }
    }

    private boolean hasSameState(State other) {
        return role == other.role && term == other.term && commitIndex == other.commitIndex
                && lastApplied == other.lastApplied && Objects.equals(members, other.members)
                && Objects.equals(leadsUnheard, other.leadsUnheard) && Objects.equals(strictLease, other.strictLease);
    }

    private boolean hasSameProgress(State other) {
        return role == other.role && term == other.term && Arrays.deepEquals(progress, other.progress);
    }

    private void writeState(JsonWriter json, References references) {
        json.open('{').key("role").string(role.name().toLowerCase(Locale.ROOT)).field("term", term);
        json.field("commit_index", commitIndex).field("last_applied", lastApplied);
        json.optional("leads_unheard", leadsUnheard).optional("strict_lease", strictLease);
        if (members != null) {
            members.write(json.key("members"));
        }
        if (log != null) {
            Entry.writeSuffix(json.key("log").open('{'), logFrom, log, references);
            json.close('}');
        }
        json.close('}');
    }

    private void writeProgress(JsonWriter json, int nodeCount) {
        json.open('[');
        for (long[] peer : Arrays.copyOf(progress, Math.max(nodeCount, progress.length))) {
            if (peer == null) {
                json.value(null);
            } else {
                json.open('[').number(peer[0]).number(peer[1]).close(']');
            }
        }
        json.close(']');
    }
}
