package sierradb.client;

import com.google.gson.JsonElement;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.Spliterator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Compares a value with its copy field by field, because equals may be missing, or may leave out fields. */
final class Difference {
    private static final int PARTS_MAX = 100; // for the hash of an element
    private static final int HASH_DEPTH = 3;

    // The generated equals of such a record compares all that it has, and is faster than reflection.
    private static final ClassValue<Boolean> HAS_FULL_EQUALS = new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
            return type.isRecord() && hasFullEquals(type, new HashSet<>());
        }
    };

    private final Map<Object, Object> seen = new IdentityHashMap<>(4); // many ways may lead to one object
    private final boolean isState; // which later events change, so its collections must keep their rules, too
    private final Set<String> ignored; // names of fields, and keys of maps

    private Difference(boolean isState, Set<String> ignored) {
        this.isState = isState;
        this.ignored = ignored;
    }

    /** Returns the first field that differs, as in {@code data.lines[].cents}. It quotes no value and no key. */
    static Optional<String> between(Object value, Object copy, Set<String> ignored) {
        return new Difference(false, ignored).find(value, copy);
    }

    /** Returns the first part of a state that differs in its copy, or that would answer later events in another way. */
    static Optional<String> inState(Object state, Object copy) {
        return new Difference(true, Set.of()).find(state, copy);
    }

    private static boolean hasFullEquals(Type type, Set<Class<?>> visited) {
        if (type instanceof ParameterizedType generic) {
            return List.of(List.class, Set.class, Map.class, Optional.class).contains(generic.getRawType())
                    && Stream.of(generic.getActualTypeArguments()).allMatch(part -> hasFullEquals(part, visited));
        }
        if (!(type instanceof Class<?> kind) || kind.isArray()) {
            return false;
        }
        if (!kind.isRecord()) {
            return kind.isEnum() || kind == BigDecimal.class
                    || SharedParts.isOfJdk(kind) && Modifier.isFinal(kind.getModifiers());
        }
        boolean isGenerated = Stream.of(kind.getDeclaredMethods())
                .allMatch(method -> !method.getName().equals("equals") || Modifier.isFinal(method.getModifiers()));
        return isGenerated && (!visited.add(kind) || Stream.of(kind.getRecordComponents())
                .allMatch(component -> hasFullEquals(component.getGenericType(), visited)));
    }

    private Optional<String> find(Object value, Object copy) {
        try {
            return in(value, copy).map(field -> (isState ? "state" : "data") + field);
        } catch (RuntimeException | StackOverflowError unable) { // a lazy collection, or a long chain of objects
            return Optional.empty();
        }
    }

    private Optional<String> in(Object a, Object b) {
        if (a == b || a == null || b == null || a instanceof Enum || a instanceof String) {
            return unless(Objects.equals(a, b));
        } else if (!isState && (HAS_FULL_EQUALS.get(a.getClass()) || a instanceof JsonElement) && a.equals(b)) {
            return Optional.empty();
        } else if (isState && sortingOf(a) > sortingOf(b)) {
            return Optional.of("");
        } else if (a instanceof Optional<?> one && b instanceof Optional<?> other) {
            return in(one.orElse(null), other.orElse(null));
        } else if (a instanceof Map<?, ?> one && b instanceof Map<?, ?> other) {
            return inCollection(a, b, entriesOf(one), entriesOf(other));
        } else if (a instanceof Map.Entry<?, ?> one && b instanceof Map.Entry<?, ?> other) {
            return in(one.getKey(), other.getKey()).or(() -> in(one.getValue(), other.getValue()));
        } else if (a instanceof Collection<?> one && b instanceof Collection<?> other) {
            return inCollection(a, b, one, other);
        } else if (a instanceof Object[] one && b instanceof Object[] other) {
            return inOrder(Arrays.asList(one), Arrays.asList(other));
        } else if (a.getClass().isArray()) {
            return unless(Objects.deepEquals(a, b));
        }
        if (SharedParts.isOfJdk(a.getClass())) {
            // AtomicLong and StringBuilder have no equals.
            return unless(a.equals(b) || (a.hashCode() == System.identityHashCode(a) && textOf(a).equals(textOf(b))));
        }
        return inFields(a, b);
    }

    private Collection<?> entriesOf(Map<?, ?> map) {
        return ignored.isEmpty() ? map.entrySet()
                : map.entrySet().stream().filter(entry -> !ignored.contains(String.valueOf(entry.getKey()))).toList();
    }

    /**
     * In a state, a collection with an order must come back with one, and not newly sorted. If it can't grow, or if the
     * copy is of a library, which may keep an order without saying so, it is enough that the elements are in the same
     * order.
     */
    private Optional<String> inCollection(Object a, Object b, Collection<?> one, Collection<?> other) {
        boolean losesOrder = isState && isOrdered(one) && (!isOrdered(other) || sortingOf(b) > sortingOf(a));
        if (losesOrder && SharedParts.isMutable(a) && SharedParts.isOfJdk(b.getClass())) {
            return Optional.of("");
        }
        return (a instanceof List || losesOrder ? inOrder(one, other) : inAnyOrder(one, other))
                .or(() -> addsToCollection(a.getClass()) ? inFields(a, b) : Optional.empty());
    }

    private static boolean isOrdered(Collection<?> elements) {
        return elements instanceof List || elements.spliterator().hasCharacteristics(Spliterator.ORDERED);
    }

    /** Returns 2 for a comparator, 1 for the natural order, and otherwise 0. JSON has neither, and equals sees none. */
    private static int sortingOf(Object value) {
        Object order = value instanceof SortedMap<?, ?> map ? map.comparator()
                : value instanceof SortedSet<?> set ? set.comparator()
                : value instanceof PriorityQueue<?> heap ? heap.comparator() : value instanceof EnumSet ? null : value;
        return order == value ? 0 : order == null || order == Comparator.naturalOrder() ? 1 : 2;
    }

    /**
     * A program's subclass of ArrayList or the like has data in its fields, and rules in its methods, as a bounded
     * LinkedHashMap has. A library's collection, which extends an abstract class, has only its layout there.
     */
    private boolean addsToCollection(Class<?> type) {
        return SharedParts.isOfJdk(type.getSuperclass()) && Cloneable.class.isAssignableFrom(type.getSuperclass())
                && (isState ? !SharedParts.isOfJdk(type) : !SharedParts.fieldsOf(type).isEmpty());
    }

    private Optional<String> inFields(Object a, Object b) {
        if (a.getClass() != b.getClass()) {
            return Optional.of("");
        } else if (seen.put(a, b) == b) {
            return Optional.empty();
        }
        for (Field field : SharedParts.fieldsOf(a.getClass())) {
            Object part = SharedParts.read(field, a);
            Optional<String> found = in(part, SharedParts.read(field, b));
            if (found.isPresent() && !ignored.contains(field.getName()) && !isCachedHashCode(part, a, b)) {
                seen.remove(a);
                return Optional.of("." + field.getName() + found.get());
            }
        }
        return Optional.empty();
    }

    private static boolean isCachedHashCode(Object part, Object a, Object b) {
        return part instanceof Integer hash && hash == a.hashCode() && hash == b.hashCode();
    }

    private Optional<String> inOrder(Collection<?> a, Collection<?> b) {
        Optional<String> found = unless(a.size() == b.size());
        for (Iterator<?> one = a.iterator(), other = b.iterator(); found.isEmpty() && one.hasNext();) {
            found = in(one.next(), other.next()).map(field -> "[]" + field);
        }
        return found;
    }

    /** An element that has no equal key in the copy is searched for among those whose fields have the same hash. */
    private Optional<String> inAnyOrder(Collection<?> a, Collection<?> b) {
        Map<Object, Object> byKey = new HashMap<>();
        b.forEach(part -> byKey.put(keyOf(part), part));
        Optional<String> found = unless(a.size() == b.size());
        Map<Long, List<Object>> byHash = null;
        for (Iterator<?> parts = a.iterator(); found.isEmpty() && parts.hasNext();) {
            Object part = parts.next();
            if (byKey.containsKey(keyOf(part))) {
                found = in(part, byKey.get(keyOf(part))).map(field -> "[]" + field);
            } else {
                int depth = ignored.isEmpty() ? HASH_DEPTH : 0; // an ignored field would change the hash
                if (byHash == null) {
                    byHash = b.stream().collect(Collectors.groupingBy(other -> hashOf(keyOf(other), depth)));
                }
                List<Object> alike = byHash.getOrDefault(hashOf(keyOf(part), depth), List.of());
                found = unless(alike.stream().anyMatch(other -> in(part, other).isEmpty()));
            }
        }
        return found;
    }

    /** Returns a hash of the fields of a value, also if its class has no hashCode. */
    static long hashOf(Object value) {
        return hashOf(value, HASH_DEPTH);
    }

    /**
     * Returns a hash that a value shares with an intact copy. It is a sum, because the order of a set may vary. Its
     * depth and width are bounded, because an element may lead back to its whole collection.
     */
    private static long hashOf(Object value, int depth) {
        if (value instanceof Enum || value instanceof Comparable && SharedParts.isOfJdk(value.getClass())) {
            return value instanceof Integer number ? number : value.toString().hashCode(); // an empty cache adds 0
        }
        Collection<?> parts = value == null || depth == 0 ? List.of() : SharedParts.partsOf(value);
        return parts.size() > PARTS_MAX ? 0 : parts.stream().filter(part -> !isCachedHashCode(part, value, value))
                .mapToLong(part -> hashOf(part, depth - 1)).map(hash -> hash * (hash | 1)).sum();
    }

    /** An object without a value, such as a lock, prints its address. */
    private static String textOf(Object value) {
        return value.toString().replace("@" + Integer.toHexString(System.identityHashCode(value)), "");
    }

    private static Object keyOf(Object part) {
        return part instanceof Map.Entry<?, ?> entry ? entry.getKey() : part;
    }

    private static Optional<String> unless(boolean isSame) {
        return isSame ? Optional.empty() : Optional.of("");
    }
}
