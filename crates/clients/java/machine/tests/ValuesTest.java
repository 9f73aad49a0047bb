package whitewater;

import java.io.IOException;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collections;
import java.util.Date;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/** Tests how objects are compared and copied. */
final class ValuesTest {
    private ValuesTest() { }

    private record Pair(Object left, int right) { }

    private static class Box {
        private final Object content;

        Box(Object content) {
            this.content = content;
        }
    }

    private static final class Hiding extends Box {
        private final Object content = "outer";

        Hiding(Object hidden) {
            super(hidden);
        }
    }

    private static final class Bounded extends HashMap<String, String> {
        private static final long serialVersionUID = 1;
        private final int limit;

        Bounded(int limit) {
            this.limit = limit;
        }
    }

    private static final class Service {
        private final Lock lock = new ReentrantLock();
        private final Random random = new Random();
        private final Runnable listener = () -> { };
        private final Object joiner = new StringJoiner(",");
        private final Path file = Path.of("/replica/file");
        private int hits;
        private transient int cached = 1;
    }

    public static void main(String[] args) throws IOException {
        differentValuesDifferAndSurviveACopy();
        layoutIsIgnored();
        copyKeepsCyclesAndSharesNothing();
        omissionsAreListed();
        ignoredOrderIsListed();
        limitsAreReported();
    }

    private static void differentValuesDifferAndSurviveACopy() throws IOException {
        List<Object> values = Arrays.asList(null, true, 1L, 1, (short) 1, 1.0, 1f, "1", 0.0, -0.0, Double.NaN,
                Long.MIN_VALUE, "\ud800", "\ufffd", 'c', new byte[] {-1}, new byte[] {-2}, new int[][] {{1}},
                List.of(1, 2), List.of(2, 1), new ArrayDeque<>(List.of(3, 4)), new ArrayDeque<>(List.of(4, 3)),
                Map.of(1L, 0), Map.of("1", 0), Map.of(1, 0), Collections.singletonMap(null, null),
                Set.of(new Box(1)), Set.of(new Box(1), new Box(1)), new HashMap<>(Map.of("view", 1)).keySet(),
                new EnumMap<>(Map.of(TimeUnit.DAYS, new Pair(null, 1))), new Box[] {new Box(2)}, Map.entry(5, 6),
                Optional.empty(), List.of(Optional.of(new Box(3))), new AtomicLong(7), new AtomicReference<>("x"),
                ByteBuffer.allocate(1), ByteBuffer.allocate(1).put((byte) 0), ByteBuffer.allocate(1).put((byte) 1),
                new BigDecimal("2.0"), new BigDecimal("2.00"), new Date(1), new Date(2), Duration.ZERO,
                new Hiding(1), new Hiding(2), new Bounded(1), new Bounded(2), new IOException("a"), new Object());
        Set<Object> seen = new HashSet<>();
        for (Object value : values) {
            Object dump = Dump.content(new Box(value));
            Harness.assertEquals(null, seen.add(new JsonWriter().value(dump).toString()) ? null : dump);
            Harness.assertEquals(dump, Dump.content(copy(new Box(value))));
        }
    }

    private static void layoutIsIgnored() {
        Box shared = new Box(1);
        Object[][] pairs = {
            {new LinkedHashSet<>(List.of(2, 1)), new TreeSet<>(List.of(1, 2))},
            {new PriorityQueue<>(List.of(1, 2, 3)), new PriorityQueue<>(List.of(1, 3, 2))},
            {List.of(shared, shared), new LinkedList<>(List.of(new Box(1), new Box(1)))},
            {ByteBuffer.allocate(2), ByteBuffer.allocateDirect(9).limit(2)},
        };
        for (Object[] pair : pairs) {
            Harness.assertEquals(Dump.describe(new Box(pair[0])), Dump.describe(new Box(pair[1])));
        }
    }

    private static void copyKeepsCyclesAndSharesNothing() throws IOException {
        Map<Pair, Box> map = new HashMap<>();
        map.put(new Pair("key", 1), new Box(map));
        Map<Pair, Box> copy = copy(map);
        Harness.assertEquals(true, copy != map && copy.get(new Pair("key", 1)).content == copy);
        Harness.assertContains(Dump.describe(copy), "(cycle: 2 up)");
        // Regressions hold this format, and outlive fields.
        String saved = "{'value':{'id':0,'class':'whitewater.ValuesTest$Pair','fields':{'gone':1,'left':{'int':2}}}}";
        Harness.assertEquals(new Pair(2, 0), ObjectDecoder.decode(saved.replace('\'', '"').getBytes("UTF-8")));
    }

    private static void ignoredOrderIsListed() {
        Set<String> omitted = new TreeSet<>();
        new Dump("/replica", Set.of(), omitted).state(new Box(Collections.unmodifiableCollection(List.of(1, 2))));
        Harness.assertEquals(Set.of("Box.content (the order of UnmodifiableCollection)"), omitted);
    }

    private static void omissionsAreListed() {
        Set<String> omitted = new TreeSet<>();
        Object state = new Dump("/replica", Set.of("Service.hits"), omitted).state(new Service());
        Harness.assertEquals("{listener=null, joiner={$type=StringJoiner}, file=$DIR/file, cached=1}", "" + state);
        Harness.assertEquals(Set.of("Service.hits", "Service.joiner (StringJoiner)", "Service.listener (lambda)",
                "Service.random (Random)"), omitted);
    }

    private static void limitsAreReported() {
        record Stored(java.sql.Connection connection) { }

        ServerTest.assertRefused("Stored.connection, which holds a database", () -> Dump.content(new Stored(null)));
        ServerTest.assertRefused("Box.content, which holds a lambda", () -> copy(new Box(new Service().listener)));
        Object deep = null;
        for (int i = 0; i < 100_000; i++) {
            deep = Set.of(new Box(deep));
        }
        Harness.assertContains(Dump.describe(deep), "too large");
        Harness.assertContains(Dump.describe(new byte[2 << 20]), "too large");
    }

    private static <T> T copy(T value) throws IOException {
        return ObjectDecoder.decode(ObjectEncoder.encode(value));
    }
}
