import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import whitewater.Entry;
import whitewater.Node;
import whitewater.Snapshot;
import whitewater.Start;
import whitewater.Write;

/** A snapshot and the entries after it. Every change is written to the node's disk, and the caller syncs. */
final class Log {
    private final Node disk;
    private final List<Entry> entries;
    private Snapshot snapshot;

    Log(Node disk, Start start) {
        this.disk = disk;
        entries = new ArrayList<>(start.log());
        snapshot = Objects.requireNonNullElse(start.snapshot(), new Snapshot(0, 0, ""));
    }

    Snapshot snapshot() {
        return snapshot;
    }

    long lastIndex() {
        return snapshot.lastIndex() + entries.size();
    }

    Entry get(long index) {
        return entries.get(position(index));
    }

    long termAt(long index) {
        return index == snapshot.lastIndex() ? snapshot.lastTerm() : get(index).term();
    }

    /** Whether the log agrees with a leader's entry. Entries in the snapshot are committed, so they always do. */
    boolean matches(long index, long term) {
        return index <= snapshot.lastIndex() || index <= lastIndex() && termAt(index) == term;
    }

    List<Entry> copyFrom(long index, int maxCount) {
        int first = position(index);
        return List.copyOf(entries.subList(first, first + Math.min(maxCount, entries.size() - first)));
    }

    /** Replaces the log starting at the index of the first new entry. */
    void replaceSuffix(List<Entry> suffix) {
        long from = suffix.get(0).index();
        entries.subList(position(from), entries.size()).clear();
        entries.addAll(suffix);
        disk.writeEntries(from, suffix);
    }

    /** Installs a newer snapshot. The entries after it stay only if the log agrees with its last entry (section 7). */
    void compact(Snapshot newer) {
        if (matches(newer.lastIndex(), newer.lastTerm())) {
            entries.subList(0, position(newer.lastIndex() + 1)).clear();
            disk.writeSnapshot(newer);
        } else {
            entries.clear();
            disk.write(new Write().snapshot(newer).entries(newer.lastIndex() + 1, List.of()));
        }
        snapshot = newer;
    }

    private int position(long index) {
        return Math.toIntExact(index - snapshot.lastIndex() - 1);
    }
}
