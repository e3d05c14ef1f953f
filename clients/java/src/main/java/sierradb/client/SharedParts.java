package sierradb.client;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Finds the mutable objects that a state holds twice, as far as reflection may read it. */
final class SharedParts {
    private static final int NO_DATA = Modifier.STATIC | Modifier.TRANSIENT;
    private static final ClassValue<List<Field>> FIELDS = new ClassValue<>() {
        @Override
        protected List<Field> computeValue(Class<?> type) {
            return Stream.<Class<?>>iterate(type, owner -> !isOfJdk(owner), Class::getSuperclass)
                    .flatMap(owner -> Stream.of(owner.getDeclaredFields()))
                    .filter(field -> !field.isSynthetic() && (field.getModifiers() & NO_DATA) == 0).toList();
        }
    };

    // The mutable objects so far, and the others on the way to the current one.
    private final Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    private int count;

    private SharedParts() {
    }

    /** Whether a copy has two objects where the state has one that can change. */
    static boolean areSplit(Object state, Object copy) {
        return countIn(state) > countIn(copy);
    }

    private static int countIn(Object state) {
        SharedParts shared = new SharedParts();
        shared.visit(state);
        return shared.count;
    }

    private void visit(Object value) {
        if (value == null || value instanceof Enum) {
            return;
        }
        if (!seen.add(value)) {
            count++;
            return;
        }
        partsOf(value).forEach(this::visit);
        if (!isMutable(value)) {
            seen.remove(value);
        }
    }

    static boolean isMutable(Object value) {
        Class<?> type = value.getClass();
        if (value instanceof Collection || value instanceof Map) {
            // The results of List.of and the like have hidden classes, and need no clone.
            return Modifier.isPublic(type.getModifiers()) || value instanceof Cloneable;
        }
        return type.isArray() || fieldsOf(type).stream().anyMatch(field -> !Modifier.isFinal(field.getModifiers()));
    }

    static Collection<?> partsOf(Object value) {
        if (value instanceof Collection<?> elements) {
            return elements;
        }
        if (value instanceof Map<?, ?> map) {
            return map.values();
        }
        if (value instanceof Object[] elements) {
            return Arrays.asList(elements);
        }
        if (value instanceof Optional<?> optional) {
            return optional.stream().toList();
        }
        return fieldsOf(value.getClass()).stream().map(field -> read(field, value)).toList();
    }

    /** Classes of the JDK, such as String, count as values without fields. */
    static List<Field> fieldsOf(Class<?> type) {
        return FIELDS.get(type);
    }

    static boolean isOfJdk(Class<?> type) {
        return type.getClassLoader() == null || type.getClassLoader() == ClassLoader.getPlatformClassLoader();
    }

    /** Returns null for a field that its module hides. */
    static Object read(Field field, Object owner) {
        try {
            return field.trySetAccessible() ? field.get(owner) : null;
        } catch (IllegalAccessException e) {
            return null;
        }
    }
}
