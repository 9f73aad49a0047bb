package whitewater;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.DelayQueue;
import java.util.concurrent.PriorityBlockingQueue;
import java.util.stream.Collectors;

/**
 * Turns live objects into JSON values that are equal if their content is. It ignores capacity, the order of maps and
 * sets, the class of a collection, and whether equal objects are shared.
 */
final class Dump {
    private static final int MAX_BYTES = 4 << 20;
    /** Less than a thread's stack allows, so that the limit is the same in every run. */
    private static final int MAX_DEPTH = 450;
    private static final int MAX_DESCRIPTION = 400;
    private static final int ESCAPE_BYTES = 6;
    private static final Set<String> PRIMITIVES = Set.of("byte", "short", "int", "float", "double");

    private final String dir;
    private final Set<String> omit;
    private final Set<String> omitted;
    /** The depth of each object between the root and the current one. */
    private final Map<Object, Integer> path = new IdentityHashMap<>();
    /** An estimate from above of the size of the text. */
    private long size;

    /** The value exceeds the max size or depth. */
    static final class TooLarge extends RuntimeException {
        private static final long serialVersionUID = 1;

        TooLarge() {
            super("a value exceeds 4 MiB or " + MAX_DEPTH + " levels; select a part with state(...) or result(...)");
        }
    }

    /** Leaves out the fields in {@code omit}, and adds all that is left out but could be data to {@code omitted}. */
    Dump(String dir, Set<String> omit, Set<String> omitted) {
        this.dir = dir;
        this.omit = omit;
        this.omitted = omitted;
    }

    /** The whole content of a command or a snapshot, or a placeholder if that is too large. */
    static Object content(Object value) {
        try {
            return new Dump(null, Set.of(), new TreeSet<>()).state(value);
        } catch (TooLarge error) {
            return "(too large to show)";
        }
    }

    static String describe(Object command) {
        Object content = content(command);
        boolean isNamed = content instanceof Map && !(command instanceof Map);
        String text = (isNamed ? Reflection.shortName(command.getClass()) + " " : "") + json(content);
        return text.length() > MAX_DESCRIPTION ? text.substring(0, MAX_DESCRIPTION) + "..." : text;
    }

    Object state(Object state) {
        return root(state, "the state", state == null ? "" : state.getClass().getName());
    }

    Object result(Object result) {
        return root(result, "a result", Integer.class.getName());
    }

    private Object root(Object value, String place, String typeName) {
        path.clear();
        size = 0;
        return value(value, new Reflection.Slot(null, place, place, typeName));
    }

    /** {@code slot} is the nearest field that holds the value. */
    private Object value(Object value, Reflection.Slot slot) {
        if (value instanceof String text) {
            return text(text);
        } else if (value == null || value instanceof Boolean || value instanceof Long) {
            grow(String.valueOf(value).length());
            return value;
        } else if (value instanceof Number number && value.getClass().getPackageName().equals("java.lang")) {
            return number(number, slot);
        } else if (path.containsKey(value)) {
            return text("(cycle: " + (path.size() - path.get(value)) + " up)");
        } else if (isOmitted(value.getClass(), slot)) {
            return value(null, slot);
        }
        path.put(value, path.size());
        grow(2);
        Object content = Contents.of(value);
        Object json;
        if (content != value) {
            json = withOwnFields(value(content, slot), value, slot);
        } else if (value instanceof Map || value instanceof Collection || value.getClass().isArray()) {
            json = withOwnFields(collection(value, slot), value, slot);
        } else {
            json = object(value, slot);
        }
        path.remove(value);
        return json;
    }

    private Object number(Number number, Reflection.Slot slot) {
        // An Integer does not equal a Long, and a JSON snapshot often turns one into the other.
        boolean isPrimitive = PRIMITIVES.contains(slot.typeName().replace("[]", ""));
        if (Double.isFinite(number.doubleValue()) && (isPrimitive || isDeclared(number, slot))) {
            grow(number.toString().length());
            return number;
        }
        return text(number + " (" + number.getClass().getSimpleName() + ")");
    }

    private Object collection(Object value, Reflection.Slot slot) {
        List<Map.Entry<String, Object>> entries = new ArrayList<>();
        if (value instanceof Map<?, ?> map) {
            for (Map.Entry<?, ?> entry : map.entrySet()) {
                entries.add(new AbstractMap.SimpleEntry<>(key(entry.getKey(), slot), value(entry.getValue(), slot)));
            }
            return unordered(entries);
        } else if (value instanceof Collection<?> items && !isOrdered(items)) {
            // Any other collection can be a view of a list as well as of a map.
            if (!(items instanceof Set || items instanceof Queue)) {
                omitted.add(slot.place() + " (the order of " + Reflection.shortName(items.getClass()) + ")");
            }
            for (Object item : items) {
                entries.add(Map.entry(key(item, slot), value(true, slot)));
            }
            return unordered(entries);
        }
        Object array = value instanceof Collection<?> items ? items.toArray() : value;
        List<Object> list = new ArrayList<>();
        for (int i = 0; i < Array.getLength(array); i++) {
            list.add(value(Array.get(array, i), slot));
        }
        return list;
    }

    private static boolean isOrdered(Collection<?> items) {
        // A heap's layout depends on the order of insertion.
        boolean isHeap = items instanceof PriorityQueue || items instanceof PriorityBlockingQueue
                || items instanceof DelayQueue;
        return items instanceof List || items instanceof Queue && !isHeap;
    }

    private Map<String, Object> unordered(List<Map.Entry<String, Object>> entries) {
        // Distinct keys can have equal content, as arrays do. They are numbered in the order of their values.
        entries.sort(Map.Entry.<String, Object>comparingByKey().thenComparing(entry -> json(entry.getValue())));
        Map<String, Object> object = new LinkedHashMap<>();
        int count = 0;
        for (int i = 0; i < entries.size(); i++) {
            String key = entries.get(i).getKey();
            count = i > 0 && key.equals(entries.get(i - 1).getKey()) ? count + 1 : 1;
            object.put(count == 1 ? key : key + text(" #" + count), entries.get(i).getValue());
        }
        return object;
    }

    private String key(Object key, Reflection.Slot slot) {
        long sizeBefore = size;
        Object content = value(key, slot);
        // The key "1" keeps its quotes, to differ from the key 1.
        if (content instanceof String text && !(key instanceof String && resemblesJson(text))) {
            return text;
        }
        size = sizeBefore;
        return text(json(content));
    }

    private static boolean resemblesJson(String text) {
        return List.of("null", "true", "false").contains(text)
                || !text.isEmpty() && "-0123456789[{\"".indexOf(text.charAt(0)) >= 0;
    }

    /** Adds the fields of a subclass to what was read through the methods of its base. */
    private Object withOwnFields(Object content, Object value, Reflection.Slot slot) {
        Class<?> type = value.getClass();
        Class<?> base = Reflection.jdkBase(type);
        if (Reflection.slots(type).isEmpty() || value instanceof Throwable) {
            return content;
        } else if (base == Object.class || Modifier.isAbstract(base.getModifiers())) {
            // The fields of a collection that is written from scratch are its layout, but perhaps not only that.
            if ((value instanceof Map || value instanceof Collection) && !type.getName().startsWith("com.google.")) {
                omitted.add(slot.place() + " (all but the elements of " + Reflection.shortName(type) + ")");
            }
            return content;
        }
        Map<String, Object> fields = fields(value);
        return fields.isEmpty() ? content : Arrays.asList(content, fields);
    }

    private Object object(Object value, Reflection.Slot slot) {
        Class<?> base = Reflection.jdkBase(value.getClass());
        boolean isClosed = base == value.getClass() ? base != Object.class : !Reflection.isPlain(value.getClass());
        if (isClosed) {
            omitted.add(slot.place() + " (" + Reflection.shortName(base) + ")");
        }
        Map<String, Object> fields = fields(value);
        if (!isDeclared(value, slot)) {
            fields.put(text("$type"), text(Reflection.shortName(value.getClass())));
        }
        return fields;
    }

    private Map<String, Object> fields(Object owner) {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (Reflection.Slot slot : Reflection.slots(owner.getClass())) {
            Field field = slot.field();
            if (omit.contains(field.getName()) || omit.contains(slot.place())) {
                omitted.add(slot.place());
            } else if (field.isSynthetic() && field.getName().startsWith("this$")) {
                // The outer object of an inner class would bring back what state(...) has left out.
                if (!path.containsKey(slot.get(owner))) {
                    omitted.add(slot.place() + " (" + Reflection.shortName(field.getType()) + ")");
                }
            } else if (!isOmitted(field.getType(), slot)) {
                fields.put(text(slot.key()), value(slot.get(owner), slot));
            }
        }
        return fields;
    }

    private boolean isOmitted(Class<?> type, Reflection.Slot slot) {
        Omission omission = Omission.of(type);
        if (omission == Omission.DATABASE) {
            throw new Misuse("cannot compare " + slot.place() + ", which holds a database ("
                    + Reflection.shortName(type) + "); return its data from state(...)");
        } else if (omission == Omission.LISTED) {
            omitted.add(slot.place() + " (" + Reflection.shortName(type) + ")");
        }
        return omission != Omission.NONE;
    }

    /** True if the field's type or one of its arguments is the value's class, so that the dump need not name it. */
    private static boolean isDeclared(Object value, Reflection.Slot slot) {
        String name = value.getClass().getName();
        int start = slot.typeName().lastIndexOf(name);
        int end = start + name.length();
        return start >= 0
                && (end == slot.typeName().length() || !Character.isJavaIdentifierPart(slot.typeName().charAt(end)));
    }

    private String text(String original) {
        // Each replica has another folder.
        String text = dir == null ? original : original.replace(dir, "$DIR");
        long bytes = 2;
        boolean isMalformed = false;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            bytes += c < ' ' || c > '~' ? ESCAPE_BYTES : c == '"' || c == '\\' ? 2 : 1;
            isMalformed |= Character.isSurrogate(c) && JsonWriter.isUnpairedSurrogate(text, i);
        }
        if (isMalformed) {
            // JSON would replace half of a surrogate pair, just as a lossy snapshot does.
            return text(text.codePoints().mapToObj(code -> Character.getType(code) == Character.SURROGATE
                    ? String.format("<U+%X>", code) : Character.toString(code)).collect(Collectors.joining()));
        }
        grow(bytes);
        return text;
    }

    private void grow(long bytes) {
        size += bytes + 1;
        if (size > MAX_BYTES || path.size() > MAX_DEPTH) {
            throw new TooLarge();
        }
    }

    private static String json(Object content) {
        return new JsonWriter().value(content).toString();
    }
}
