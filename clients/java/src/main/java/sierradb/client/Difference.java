package sierradb.client;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;

/** Compares a value with its copy field by field, because equals may be missing, or may leave out fields. */
final class Difference {
    private final boolean trustsEquals;
    private final Set<Object> way = Collections.newSetFromMap(new IdentityHashMap<>(4)); // a value may have cycles

    private Difference(boolean trustsEquals) {
        this.trustsEquals = trustsEquals;
    }

    /** Returns the first field that differs, as in {@code data.lines[].cents}. It quotes no value and no key. */
    static Optional<String> between(Object value, Object copy) {
        return new Difference(false).find(value, copy);
    }

    /** Passes over the parts that are equal by their own equals, whose other fields may be caches. */
    static Optional<String> despiteEquals(Object value, Object copy) {
        return new Difference(true).find(value, copy);
    }

    private Optional<String> find(Object value, Object copy) {
        try {
            return in(value, copy).map(field -> "data" + field);
        } catch (RuntimeException unable) { // as a lazy collection throws; that proves no difference
            return Optional.empty();
        }
    }

    private Optional<String> in(Object a, Object b) {
        if (a == null || b == null || a instanceof Enum || a instanceof String) {
            return unless(a == null ? b == null : a.equals(b));
        }
        if (a == b || (trustsEquals && a.equals(b)) || !way.add(a)) {
            return Optional.empty();
        }
        Optional<String> found = inParts(a, b);
        way.remove(a);
        return found;
    }

    private Optional<String> inParts(Object a, Object b) {
        if (a instanceof Optional<?> one && b instanceof Optional<?> other) {
            return in(one.orElse(null), other.orElse(null));
        } else if (a instanceof Map<?, ?> one && b instanceof Map<?, ?> other) {
            return inAnyOrder(one.entrySet(), other.entrySet());
        } else if (a instanceof Map.Entry<?, ?> one && b instanceof Map.Entry<?, ?> other) {
            return in(one.getKey(), other.getKey()).or(() -> in(one.getValue(), other.getValue()));
        } else if (a instanceof Collection<?> one && b instanceof Collection<?> other) {
            return a instanceof List ? inOrder(one, other) : inAnyOrder(one, other);
        } else if (a instanceof byte[] one && b instanceof byte[] other) {
            return unless(Arrays.equals(one, other));
        } else if (a.getClass().isArray() && b.getClass().isArray()) {
            return inOrder(elementsOf(a), elementsOf(b));
        }
        if (SharedParts.isOfJdk(a.getClass())) {
            // AtomicLong and StringBuilder have no equals, and a Long in a field of the type Object becomes an Integer.
            boolean hasOnlyText = (a instanceof Number && trustsEquals) || a.hashCode() == System.identityHashCode(a);
            return unless(a.equals(b) || (hasOnlyText && textOf(a).equals(textOf(b))));
        }
        List<Field> fields = SharedParts.fieldsOf(a.getClass());
        boolean isMereSubclass = b.getClass().isInstance(a) && fields.equals(SharedParts.fieldsOf(b.getClass()));
        if (a.getClass() != b.getClass() && !(trustsEquals && isMereSubclass)) {
            return Optional.of("");
        }
        for (Field field : fields) {
            Optional<String> found = in(SharedParts.read(field, a), SharedParts.read(field, b));
            if (found.isPresent()) {
                return Optional.of("." + field.getName() + found.get());
            }
        }
        return Optional.empty();
    }

    private Optional<String> inOrder(Collection<?> a, Collection<?> b) {
        Optional<String> found = unless(a.size() == b.size());
        for (Iterator<?> one = a.iterator(), other = b.iterator(); found.isEmpty() && one.hasNext();) {
            found = in(one.next(), other.next()).map(field -> "[]" + field);
        }
        return found;
    }

    /** Only an element that has no equal key in the copy takes a search. */
    private Optional<String> inAnyOrder(Collection<?> a, Collection<?> b) {
        Map<Object, Object> byKey = new HashMap<>();
        b.forEach(part -> byKey.put(keyOf(part), part));
        Optional<String> found = unless(a.size() == b.size());
        for (Iterator<?> parts = a.iterator(); found.isEmpty() && parts.hasNext();) {
            Object part = parts.next();
            found = byKey.containsKey(keyOf(part)) ? in(part, byKey.get(keyOf(part))).map(field -> "[]" + field)
                    : unless(b.stream().anyMatch(other -> in(part, other).isEmpty()));
        }
        return found;
    }

    /** An object without a value, such as a lock, prints its address. */
    private static String textOf(Object value) {
        return value.toString().replace("@" + Integer.toHexString(System.identityHashCode(value)), "");
    }

    private static Object keyOf(Object part) {
        return part instanceof Map.Entry<?, ?> entry ? entry.getKey() : part;
    }

    private static List<Object> elementsOf(Object array) {
        return IntStream.range(0, Array.getLength(array)).mapToObj(i -> Array.get(array, i)).toList();
    }

    private static Optional<String> unless(boolean isSame) {
        return isSame ? Optional.empty() : Optional.of("");
    }
}
