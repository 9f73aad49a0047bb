package whitewater;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;

/** The seeded source for one command. A run uses four awkward values of each type, so they work as keys. */
public final class MachineRandom implements RandomGenerator {
    private static final int VALUES_PER_RUN = 4;
    private static final int[] WEIGHTS = {1, 4, 16, 16};
    // Related values are neighbours, because a run uses pairs of neighbours. The last two texts have one hash code.
    private static final List<String> TEXTS = List.of("", " ", "a ", "a", "A", "ab", "a/b", "a/", "a:b", "a,b", "a=b",
            "a b", "a\tb", "a\nb", "a\r\n", "a\0b", "\"", "'", "\\", "%s", "<&>", "a.b", "null", "0", "01", "1", "10",
            "2", "\u00e9", "e\u0301", "\u65e5\u672c", "\ud83c\udf0a", "Aa", "BB");
    private static final List<String> BYTES =
            List.of("", "00", "0000", "6100", "61", "610a", "0d0a", "7f", "80", "ff", "ffffffff", "c328");
    private static final List<Long> INTEGERS = List.of(-1L, 0L, 1L, 127L, 128L, 255L, 256L, 65_535L, 65_536L,
            (1L << 31) - 1, 1L << 31, 1L << 32, 1L << 53, (1L << 53) + 1, Long.MAX_VALUE, Long.MIN_VALUE);
    private static final List<Double> FLOATS =
            List.of(-0.0, 0.0, 1.0, 0.1, 0.1 + 0.2, -1.0 / 3, 16_777_217.0, 1e21, Double.MAX_VALUE, Double.MIN_VALUE);

    private final Fields request;
    private final SplittableRandom source;
    private final long runSeed;
    private int valueSize;

    MachineRandom(Fields request) {
        this.request = request;
        source = new SplittableRandom(request.number("seed"));
        runSeed = mix(request.number("run_seed"));
        valueSize = request.integer("value_size");
    }

    @Override
    public long nextLong() {
        return source.nextLong();
    }

    /** With {@link #serial}, this identifies the request for a machine that deduplicates. */
    public long client() {
        return request.number("client");
    }

    /** The number of the request among those of its client. */
    public long serial() {
        return request.number("serial");
    }

    /** The version gate: while this is true, draw only commands that your service logs beside its old build. */
    public boolean isUpgrading() {
        return request.flag("upgrading");
    }

    /** Picks a choice. Half of the runs favour some choices, to reach states such as a full or an empty queue. */
    @SafeVarargs
    @SuppressWarnings("varargs")
    public final <T> T pick(T... choices) {
        return pick(Arrays.asList(choices));
    }

    /** Picks an element. Seeds repeat only if the collection's order does. */
    public <T> T pick(Collection<T> choices) {
        if (choices.isEmpty()) {
            throw new IllegalArgumentException("pick has no choices; check for an empty collection first");
        }
        T picked = null;
        int total = 0;
        long position = (long) choices.size() << Integer.SIZE;
        for (T choice : choices) {
            // A string keeps its weight in any list. Other hash codes may differ between processes.
            long identity = choice instanceof String ? choice.hashCode() : position++;
            int weight = runSeed % 2 == 0 ? 1 : WEIGHTS[Math.floorMod(mix(runSeed ^ identity), WEIGHTS.length)];
            total += weight;
            picked = nextInt(total) < weight ? choice : picked;
        }
        return picked;
    }

    /** A string that is empty or has separators, quotes or other scripts. In a few runs it has up to 1 MiB. */
    public String text() {
        byte[] large = largeValue();
        if (large == null) {
            return pickForRun(TEXTS);
        }
        for (int i = 0; i < large.length; i++) {
            large[i] = (byte) ('a' + Math.floorMod(large[i], 26));
        }
        return new String(large, StandardCharsets.US_ASCII);
    }

    /** Like {@link #text}, but the bytes need not be UTF-8. */
    public byte[] bytes() {
        byte[] large = largeValue();
        return large == null ? HexFormat.of().parseHex(pickForRun(BYTES)) : large;
    }

    /** An integer at the edge of some type, such as 0, -1, 2^31 or 2^53 + 1. */
    public long integer() {
        return pickForRun(INTEGERS);
    }

    /** A finite number that loses digits or its sign in a careless encoding. */
    public double floating() {
        return pickForRun(FLOATS);
    }

    static long mix(long seed) {
        return new SplittableRandom(seed).nextLong();
    }

    /** Makes at most one value of a command large, and not always the first. Returns null for the others. */
    private byte[] largeValue() {
        if (valueSize == 0 || nextInt(3) == 0) {
            return null;
        }
        byte[] value = new byte[valueSize];
        valueSize = 0;
        nextBytes(value);
        return value;
    }

    private <T> T pickForRun(List<T> values) {
        int slot = nextInt(VALUES_PER_RUN);
        return values.get(Math.floorMod(mix(runSeed + slot / 2) + slot % 2, values.size()));
    }
}
