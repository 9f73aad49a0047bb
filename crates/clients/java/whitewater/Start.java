package whitewater;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** A node's settings, and the contents of its disk when it started. */
public final class Start {
    private final Fields event;
    private final References references;
    private final boolean isFirst;

    Start(Fields event, References references, boolean isFirst) {
        this.event = event;
        this.references = references;
        this.isFirst = isFirst;
    }

    /** The number of nodes, including those that wait to be added. */
    public int nodeCount() {
        return event.integer("voters");
    }

    /** The IDs of all other nodes. */
    public List<Integer> peers() {
        return IntStream.rangeClosed(1, nodeCount()).filter(node -> node != event.integer("node")).boxed().toList();
    }

    /** The voters of a new cluster: all nodes, or as many as the option {@code members} says. */
    public List<Integer> initialVoters() {
        return IntStream.rangeClosed(1, positiveOption("members", nodeCount())).boxed().toList();
    }

    /** The heartbeat interval. */
    public long heartbeat() {
        return event.number("heartbeat");
    }

    /** The min election timeout, for nodes that time their own elections. */
    public long minElectionTimeout() {
        return (Long) event.list("election_timeout").get(0);
    }

    /** The max election timeout, for nodes that time their own elections. */
    public long maxElectionTimeout() {
        return (Long) event.list("election_timeout").get(1);
    }

    /** The simulated bytes of an entry, or 0 without the scenario's capacity or {@link Program#flowControl}. */
    public long entrySize() {
        return event.object("sizes").number("entry");
    }

    /** Like {@link #entrySize}, for the state and so for a snapshot. */
    public long stateSize() {
        return event.object("sizes").number("state");
    }

    /** The value of an option from {@link Program#options}, or the fallback if the scenario does not set it. */
    public int option(String name, int fallback) {
        return event.object("options").get(name) instanceof Long value
                ? (int) Math.min(value, Integer.MAX_VALUE) : fallback;
    }

    /** Like {@link #option}, but 0 also gives the fallback. It suits libraries that cannot disable a limit. */
    public int positiveOption(String name, int fallback) {
        int value = option(name, 0);
        return value > 0 ? value : fallback;
    }

    /**
     * Whether the run tests an upgrade, so that messages must be JSON values and payloads strings. Needs
     * {@link Program#portable}.
     */
    public boolean isPortable() {
        return event.flag("portable");
    }

    /**
     * Whether the node has not run before in this run. Its disk may still be preloaded. A release cannot know whether
     * another has run, so use {@link #hasEmptyDisk} if you test upgrades.
     */
    public boolean isFirstStart() {
        if (isPortable()) {
            throw new IllegalStateException("AdapterError: isFirstStart() cannot span releases; use hasEmptyDisk()");
        }
        return isFirst;
    }

    /**
     * Whether the disk holds nothing. Use this to decide whether to bootstrap: a first start can have a preloaded
     * disk, and a restart has an empty one if the node crashed before its first write was durable.
     */
    public boolean hasEmptyDisk() {
        return term() == 0 && vote() == 0 && event.get("snapshot") == null && event.list("log").isEmpty()
                && event.get("kept") == null && event.object("values").map().isEmpty()
                && event.list("retained").isEmpty();
    }

    /** Whether the disk has been wiped, so that it must not be bootstrapped. Needs {@link Program#detectsEmptyDisk}. */
    public boolean hasReplacementDisk() {
        return event.flag("replacement_disk");
    }

    /** The persisted term. */
    public long term() {
        return event.number("term");
    }

    /** The persisted vote, or 0. */
    public int vote() {
        return event.integer("vote");
    }

    /** The persisted snapshot, or null. The state machine starts empty, so {@link Node#restore} it first. */
    public Snapshot snapshot() {
        return Snapshot.read(event.get("snapshot"), references);
    }

    /** The persisted entries after the snapshot. */
    public List<Entry> log() {
        long index = event.get("snapshot") == null
                ? event.number("index_offset") : event.object("snapshot").number("last_index");
        List<Entry> entries = new ArrayList<>();
        for (Object entry : event.list("log")) {
            entries.add(Entry.read(++index, entry, references));
        }
        return Collections.unmodifiableList(entries);
    }

    /** The entries from {@link Node#retain}. */
    public List<Entry> retained() {
        return event.list("retained").stream().map(item -> (List<?>) item)
                .map(pair -> Entry.read((Long) pair.get(0), pair.get(1), references)).toList();
    }

    /** The text from {@link Node#keep}, or an empty string. */
    public String kept() {
        return Objects.requireNonNullElse(event.text("kept"), "");
    }

    /** The values from {@link Node#setValue}. */
    public Map<String, String> values() {
        Map<String, String> values = new TreeMap<>();
        event.object("values").map().forEach((name, value) -> values.put((String) name, (String) value));
        return Collections.unmodifiableMap(values);
    }
}
