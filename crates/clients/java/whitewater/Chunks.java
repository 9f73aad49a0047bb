package whitewater;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** Reassembles snapshots from chunks that arrive in any order, and reports the chunks in the order of their numbers. */
final class Chunks {
    private final Node node;
    private final Map<Key, TreeMap<Integer, Object>> incomplete = new HashMap<>();
    private Key reportedKey;
    private int reportedCount;

    Chunks(Node node) {
        this.node = node;
    }

    <T> Optional<List<T>> add(long lastIndex, int number, int count, T chunk) {
        if (number < 1 || number > count) {
            throw new IllegalArgumentException("chunk " + number + " of " + count + ": number them from 1 to count");
        }
        Key key = new Key(lastIndex, count);
        TreeMap<Integer, Object> received = incomplete.computeIfAbsent(key, unused -> new TreeMap<>());
        received.put(number, chunk);
        // Whitewater tracks one snapshot per node, so a report about another one must begin again at chunk 1.
        if (!key.equals(reportedKey)) {
            reportedKey = key;
            reportedCount = 0;
        }
        while (received.containsKey(reportedCount + 1)) {
            node.storeChunk(lastIndex, ++reportedCount, count);
        }
        if (received.size() < count) {
            return Optional.empty();
        }
        incomplete.remove(key);
        reportedKey = null;
        @SuppressWarnings("unchecked") // The caller passes one type for all chunks of a snapshot.
        List<T> chunks = (List<T>) new ArrayList<>(received.values());
        return Optional.of(chunks);
    }

    private record Key(long lastIndex, int count) { }
}
