package whitewater;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * Serializes commands and snapshots, which need not be Serializable. Saved regressions hold this format.
 *
 * <p>The text is {@code {"value": VALUE}}. Null, a boolean, a Long and most strings stand for themselves. An Integer is
 * {@code {"int": N}}. Any other value has an {@code id}, alone if it has appeared before, and otherwise with:
 * <ul>
 * <li>{@code class} and {@code fields}, for a plain object. Unlike Java's format, this survives changes to the class.
 * <li>{@code optional}, or {@code buffer} with {@code position} and {@code little_endian}.
 * <li>{@code java}, the output of Java serialization, in which each {@link Part} stands for one of {@code parts}.
 * </ul>
 */
final class ObjectEncoder {
    private static final Set<String> HOOKS =
            Set.of("writeObject", "readObject", "writeReplace", "readResolve", "writeExternal");
    private static final Map<Class<?>, Boolean> BY_FIELDS = new ConcurrentHashMap<>();

    private final Map<Object, Integer> ids = new IdentityHashMap<>();
    /** The objects that the decoder will have created at this point. */
    private final Set<Integer> created = new HashSet<>();

    record Part(int index) implements Serializable { }

    private ObjectEncoder() { }

    static byte[] encode(Object value) throws IOException {
        try {
            Object json = Collections.singletonMap("value", new ObjectEncoder().value(value, "a command or snapshot"));
            return new JsonWriter().value(json).toString().getBytes(StandardCharsets.US_ASCII);
        } catch (StackOverflowError error) {
            throw refuse("a command or snapshot", "is too deep, or has a cycle of only records and collections");
        }
    }

    private Object value(Object value, String place) throws IOException {
        if (value == null || value instanceof Boolean || value instanceof Long
                || value instanceof String text && StandardCharsets.UTF_8.newEncoder().canEncode(text)) {
            return value;
        } else if (value instanceof Integer) {
            return Map.of("int", value);
        }
        int id = ids.computeIfAbsent(value, key -> ids.size());
        Map<String, Object> json = new LinkedHashMap<>(Map.of("id", id));
        if (created.contains(id)) {
            return json;
        } else if (value instanceof Optional<?> optional) {
            json.put("optional", value(optional.orElse(null), place));
        } else if (value instanceof ByteBuffer buffer) {
            json.put("buffer", Base64.getEncoder().encodeToString(Contents.bytes(buffer)));
            json.put("position", buffer.position());
            json.put("little_endian", buffer.order() == ByteOrder.LITTLE_ENDIAN);
        } else if (isByFields(value)) {
            // Only an ordinary object exists before its fields do. Anything else in a cycle is written again.
            if (!(value instanceof Record)) {
                created.add(id);
            }
            json.put("class", value.getClass().getName());
            json.put("fields", fields(value));
        } else {
            serialize(value, place, json);
        }
        created.add(id);
        return json;
    }

    private Map<String, Object> fields(Object owner) throws IOException {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (Reflection.Slot slot : Reflection.slots(owner.getClass())) {
            if (!Modifier.isTransient(slot.field().getModifiers())) {
                fields.put(slot.key(), value(slot.get(owner), slot.place()));
            }
        }
        return fields;
    }

    private void serialize(Object value, String place, Map<String, Object> json) throws IOException {
        List<Object> parts = new ArrayList<>();
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream stream = new ObjectOutputStream(bytes) {
            {
                enableReplaceObject(true);
            }

            @Override
            protected Object replaceObject(Object part) throws IOException {
                if (isByFields(part) || part instanceof Optional || part instanceof ByteBuffer) {
                    parts.add(value(part, place));
                    return new Part(parts.size() - 1);
                }
                return part instanceof Serializable ? part : copyView(part, place);
            }
        }) {
            stream.writeObject(value);
        }
        json.put("java", Base64.getEncoder().encodeToString(bytes.toByteArray()));
        json.put("parts", parts);
    }

    /** Views, such as a key set or a sublist, are not Serializable. */
    private static Object copyView(Object view, String place) {
        if (view instanceof Collection<?> items) {
            return items instanceof Set ? new LinkedHashSet<>(items) : new ArrayList<>(items);
        } else if (view instanceof Map<?, ?> map) {
            return new LinkedHashMap<>(map);
        } else if (view instanceof Map.Entry<?, ?> entry) {
            return new AbstractMap.SimpleEntry<>(entry);
        }
        throw refuse(place, "holds a " + Reflection.shortName(view.getClass()));
    }

    private static boolean isByFields(Object value) {
        return BY_FIELDS.computeIfAbsent(value.getClass(), type -> type == Object.class
                || !Reflection.isJdk(type) && Reflection.isPlain(type) && !hasOwnSerialization(type));
    }

    private static boolean hasOwnSerialization(Class<?> type) {
        return Serializable.class.isAssignableFrom(type) && Reflection.lineage(type).stream()
                .flatMap(owner -> Stream.of(owner.getDeclaredMethods())).map(Method::getName).anyMatch(HOOKS::contains);
    }

    private static Misuse refuse(String place, String cause) {
        return new Misuse("cannot serialize " + place + ", which " + cause
                + "; use plain data, or your own format with codec(...) or snapshotStreams(...)");
    }
}
