package whitewater;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.RecordComponent;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/** Creates new objects from what {@link ObjectEncoder} wrote. A field that was not written has its default value. */
final class ObjectDecoder {
    private static final Map<Class<?>, Constructor<?>> ALLOCATORS = new ConcurrentHashMap<>();

    private final Map<Long, Object> objects = new HashMap<>();

    private ObjectDecoder() { }

    @SuppressWarnings("unchecked")
    static <T> T decode(byte[] data) {
        try {
            Fields json = Fields.of(new JsonReader(data).nextObject());
            return (T) new ObjectDecoder().value(json.get("value"));
        } catch (IOException | ReflectiveOperationException | IllegalArgumentException error) {
            throw new Misuse("cannot decode a command or snapshot: "
                    + Objects.requireNonNullElse(error.getCause(), error)
                    + "\n  if you have changed its class since a regression was saved, delete that regression");
        }
    }

    private Object value(Object json) throws IOException, ReflectiveOperationException {
        if (!(json instanceof Map<?, ?> map)) {
            return json;
        }
        Fields fields = new Fields(map);
        if (map.containsKey("int")) {
            return fields.integer("int");
        } else if (map.size() > 1) {
            // In a cycle, the same collection or record has been created further down, and others refer to that one.
            objects.putIfAbsent(fields.number("id"), create(fields));
        }
        return objects.get(fields.number("id"));
    }

    private Object create(Fields json) throws IOException, ReflectiveOperationException {
        if (json.get("class") instanceof String name) {
            Class<?> type = Class.forName(name);
            return type.isRecord() ? newRecord(type, json) : newObject(type, json);
        } else if (json.get("java") instanceof String data) {
            return deserialize(Base64.getDecoder().decode(data), json.list("parts"));
        } else if (json.get("buffer") instanceof String data) {
            return ByteBuffer.wrap(Base64.getDecoder().decode(data)).position(json.integer("position"))
                    .order(json.flag("little_endian") ? ByteOrder.LITTLE_ENDIAN : ByteOrder.BIG_ENDIAN);
        }
        return Optional.ofNullable(value(json.get("optional")));
    }

    private Object newObject(Class<?> type, Fields json) throws IOException, ReflectiveOperationException {
        Object object = allocator(type).newInstance();
        objects.put(json.number("id"), object);
        for (Map.Entry<?, ?> field : json.object("fields").map().entrySet()) {
            // A removed field is decoded too, because a later one may refer to its value.
            Object value = value(field.getValue());
            for (Reflection.Slot slot : Reflection.slots(type)) {
                if (slot.key().equals(field.getKey())) {
                    slot.field().set(object, value);
                }
            }
        }
        return object;
    }

    private Object newRecord(Class<?> type, Fields json) throws IOException, ReflectiveOperationException {
        Map<Object, Object> values = new HashMap<>();
        for (Map.Entry<?, ?> field : json.object("fields").map().entrySet()) {
            values.put(field.getKey(), value(field.getValue()));
        }
        RecordComponent[] components = type.getRecordComponents();
        Class<?>[] types = new Class<?>[components.length];
        Object[] arguments = new Object[components.length];
        for (int i = 0; i < components.length; i++) {
            types[i] = components[i].getType();
            Object zero = Array.get(Array.newInstance(types[i], 1), 0);
            arguments[i] = values.getOrDefault(components[i].getName(), zero);
        }
        Constructor<?> constructor = type.getDeclaredConstructor(types);
        constructor.trySetAccessible();
        return constructor.newInstance(arguments);
    }

    private Object deserialize(byte[] data, List<?> encodedParts) throws IOException, ReflectiveOperationException {
        // A hash table needs its keys complete.
        List<Object> parts = new ArrayList<>();
        for (Object part : encodedParts) {
            parts.add(value(part));
        }
        try (ObjectInputStream stream = new ObjectInputStream(new ByteArrayInputStream(data)) {
            {
                enableResolveObject(true);
            }

            @Override
            protected Object resolveObject(Object object) {
                return object instanceof ObjectEncoder.Part part ? parts.get(part.index()) : object;
            }
        }) {
            return stream.readObject();
        }
    }

    /** A constructor that runs none of the class's code. The JDK exports its factory for serialization libraries. */
    private static Constructor<?> allocator(Class<?> type) throws ReflectiveOperationException {
        if (!ALLOCATORS.containsKey(type)) {
            // An import would cause a compiler warning that cannot be suppressed.
            Class<?> factory = Class.forName("sun.reflect.ReflectionFactory");
            Method create = factory.getMethod("newConstructorForSerialization", Class.class, Constructor.class);
            Object instance = factory.getMethod("getReflectionFactory").invoke(null);
            ALLOCATORS.put(type, (Constructor<?>) create.invoke(instance, type, Object.class.getConstructor()));
        }
        return ALLOCATORS.get(type);
    }
}
