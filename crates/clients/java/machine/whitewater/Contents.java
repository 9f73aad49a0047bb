package whitewater;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URL;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.TemporalAccessor;
import java.time.temporal.TemporalAmount;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Calendar;
import java.util.Currency;
import java.util.Date;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.atomic.AtomicMarkableReference;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.concurrent.atomic.AtomicStampedReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.zip.Checksum;

/** Reads well-known classes through their methods, because their fields are closed or hold caches. */
final class Contents {
    private static final List<Class<?>> PRINTABLE = List.of(CharSequence.class, Character.class, Number.class,
            TemporalAccessor.class, TemporalAmount.class, ZoneId.class, UUID.class, URI.class, URL.class, Path.class,
            File.class, BitSet.class, Pattern.class, Locale.class, Currency.class, Charset.class, Class.class,
            OptionalInt.class, OptionalLong.class, OptionalDouble.class, AtomicIntegerArray.class,
            AtomicLongArray.class);
    /** For each type of a library, the method that returns its content. The first match counts. */
    private static final List<Map.Entry<String, String>> GETTERS = List.of(
            Map.entry("com.google.protobuf.ByteString", "toByteArray"),
            Map.entry("com.google.protobuf.MessageOrBuilder", "getAllFields"),
            Map.entry("com.google.protobuf.MessageLite", "toByteArray"),
            Map.entry("com.google.protobuf.Descriptors$GenericDescriptor", "getName"),
            Map.entry("com.google.common.collect.Multimap", "asMap"),
            Map.entry("com.google.common.collect.Table", "rowMap"),
            Map.entry("com.google.common.cache.Cache", "asMap"));
    private static final Pattern IDENTITY_HASH = Pattern.compile("([A-Z][\\w$]*;?)@[0-9a-f]{4,8}\\b");
    private static final Map<Class<?>, Calls.Unary<Object, ?>> JDK_READERS = new LinkedHashMap<>();
    private static final Map<Class<?>, Calls.Unary<Object, ?>> READERS = new ConcurrentHashMap<>();

    static {
        add(byte[].class, Contents::escape);
        add(ByteBuffer.class, Contents::buffer);
        add(ByteArrayOutputStream.class, ByteArrayOutputStream::toByteArray);
        add(Enum.class, constant -> constant.name());
        // A message often includes the default toString of a command.
        add(Throwable.class, error -> Map.of("error", IDENTITY_HASH.matcher(error.toString()).replaceAll("$1")));
        add(Optional.class, optional -> optional.stream().toList());
        add(Map.Entry.class, entry -> Arrays.asList(entry.getKey(), entry.getValue()));
        add(AtomicBoolean.class, AtomicBoolean::get);
        add(AtomicInteger.class, Number::longValue);
        add(AtomicLong.class, Number::longValue);
        add(LongAdder.class, Number::longValue);
        add(AtomicReference.class, reference -> reference.get());
        add(AtomicReferenceArray.class, array -> IntStream.range(0, array.length()).mapToObj(array::get).toList());
        add(AtomicStampedReference.class, pair -> Arrays.asList(pair.getReference(), pair.getStamp()));
        add(AtomicMarkableReference.class, pair -> Arrays.asList(pair.getReference(), pair.isMarked()));
        add(Checksum.class, Checksum::getValue);
        // The text of these depends on the time zone, or on earlier lookups.
        add(Date.class, date -> Instant.ofEpochMilli(date.getTime()));
        add(Calendar.class, Calendar::toInstant);
        add(InetAddress.class, InetAddress::getHostAddress);
        add(InetSocketAddress.class, address -> address.getHostString() + ":" + address.getPort());
        PRINTABLE.forEach(type -> add(type, Object::toString));
    }

    private Contents() { }

    /** Returns a simpler object with the same content, or else the same object. */
    static Object of(Object value) {
        try {
            return READERS.computeIfAbsent(value.getClass(), Contents::reader).call(value);
        } catch (Exception error) {
            throw new IllegalStateException("cannot read a " + value.getClass().getName(), error);
        }
    }

    /** The bytes before the limit. The buffer is left as it was. */
    static byte[] bytes(ByteBuffer buffer) {
        byte[] bytes = new byte[buffer.limit()];
        buffer.get(0, bytes);
        return bytes;
    }

    private static <T> void add(Class<T> type, Calls.Unary<T, ?> reader) {
        JDK_READERS.put(type, value -> reader.call(type.cast(value)));
    }

    private static Calls.Unary<Object, ?> reader(Class<?> type) {
        for (Map.Entry<String, String> getter : GETTERS) {
            Class<?> owner = Reflection.supertype(type, getter.getKey());
            if (owner != null) {
                return value -> Reflection.invoke(owner.getMethod(getter.getValue()), value);
            }
        }
        // The user's own Number or CharSequence has fields to compare, and perhaps no toString.
        Class<?> base = Reflection.jdkBase(type);
        for (Class<?> known : JDK_READERS.keySet()) {
            if (base != Number.class && known.isAssignableFrom(base)) {
                return JDK_READERS.get(known);
            }
        }
        return value -> value;
    }

    private static Object buffer(ByteBuffer buffer) {
        // A buffer that is being filled has its data before the position.
        long position = buffer.position();
        return position == 0 ? bytes(buffer) : Map.of("bytes", bytes(buffer), "position", position);
    }

    private static String escape(byte[] bytes) {
        StringBuilder text = new StringBuilder(bytes.length);
        for (byte value : bytes) {
            if (value >= ' ' && value <= '~' && value != '%') {
                text.append((char) value);
            } else {
                HexFormat.of().toHexDigits(text.append('%'), value);
            }
        }
        return text.toString();
    }
}
