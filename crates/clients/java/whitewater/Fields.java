package whitewater;

import java.util.List;
import java.util.Map;

/** Typed access to a parsed JSON object. Whitewater omits empty fields, so a missing field reads as empty. */
record Fields(Map<?, ?> map) {
    static Fields of(Object json) {
        return new Fields(json == null ? Map.of() : (Map<?, ?>) json);
    }

    Object get(String name) {
        return map.get(name);
    }

    long number(String name) {
        return get(name) instanceof Long number ? number : 0;
    }

    int integer(String name) {
        return Math.toIntExact(number(name));
    }

    boolean flag(String name) {
        return Boolean.TRUE.equals(get(name));
    }

    String text(String name) {
        return (String) get(name);
    }

    List<?> list(String name) {
        return get(name) instanceof List<?> items ? items : List.of();
    }

    Fields object(String name) {
        return of(get(name));
    }
}
