package whitewater;

import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Reaches the fields and methods of classes outside the JDK, which needs no --add-opens. */
final class Reflection {
    private static final Map<Class<?>, List<Slot>> SLOTS = new ConcurrentHashMap<>();

    /** An instance field. {@code key} is unique in its object, and {@code place} is {@code Class.field}. */
    record Slot(Field field, String key, String place, String typeName) {
        Object get(Object owner) {
            try {
                return field.get(owner);
            } catch (IllegalAccessException error) {
                throw new Misuse("cannot read " + place + "; open its package, or put its module on the class path");
            }
        }
    }

    private Reflection() { }

    static boolean isJdk(Class<?> type) {
        return type.getClassLoader() == null || type.getClassLoader() == ClassLoader.getPlatformClassLoader();
    }

    /** The nearest class of the JDK that this class is or extends. */
    static Class<?> jdkBase(Class<?> type) {
        return isJdk(type) ? type : jdkBase(type.getSuperclass());
    }

    /** True if {@link #slots} holds all the data of an object. */
    static boolean isPlain(Class<?> type) {
        return !type.isArray() && !type.isHidden() && (type.isRecord() || jdkBase(type) == Object.class);
    }

    /** The class and its superclasses outside the JDK, starting from the most general. */
    static List<Class<?>> lineage(Class<?> type) {
        List<Class<?>> classes = new ArrayList<>();
        for (Class<?> current = type; !isJdk(current); current = current.getSuperclass()) {
            classes.add(0, current);
        }
        return classes;
    }

    static List<Slot> slots(Class<?> type) {
        return SLOTS.computeIfAbsent(type, Reflection::findSlots);
    }

    /** Finds a superclass or interface by name, because this client has no dependencies. Returns null without one. */
    static Class<?> supertype(Class<?> type, String name) {
        if (type == null || type.getName().equals(name)) {
            return type;
        }
        return Stream.concat(Stream.of(type.getInterfaces()), Stream.<Class<?>>ofNullable(type.getSuperclass()))
                .map(parent -> supertype(parent, name)).filter(Objects::nonNull).findFirst().orElse(null);
    }

    /** Throws what the method throws. */
    static Object invoke(Method method, Object target, Object... arguments) throws Exception {
        method.trySetAccessible();
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException wrapper) {
            if (wrapper.getCause() instanceof Error error) {
                throw error;
            }
            throw wrapper.getCause() instanceof Exception cause ? cause : wrapper;
        }
    }

    /** The name without its package and outer classes, and without the address that a lambda's has. */
    static String shortName(Class<?> type) {
        return type.isHidden() ? "lambda" : type.isAnonymousClass() ? type.getName() : type.getSimpleName();
    }

    private static List<Slot> findSlots(Class<?> type) {
        Map<String, Slot> slots = new LinkedHashMap<>();
        for (Class<?> owner : lineage(type)) {
            for (Field field : owner.getDeclaredFields()) {
                if (!Modifier.isStatic(field.getModifiers())) {
                    field.trySetAccessible();
                    String place = shortName(owner) + "." + field.getName();
                    // A field may hide one of a superclass.
                    String key = slots.containsKey(field.getName()) ? place : field.getName();
                    slots.put(key, new Slot(field, key, place, field.getGenericType().getTypeName()));
                }
            }
        }
        return List.copyOf(slots.values());
    }
}
