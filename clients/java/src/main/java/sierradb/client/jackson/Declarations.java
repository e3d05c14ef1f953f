package sierradb.client.jackson;

import com.fasterxml.jackson.annotation.JacksonAnnotation;
import com.fasterxml.jackson.annotation.JacksonAnnotationsInside;
import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonPropertyDescription;
import com.fasterxml.jackson.annotation.JsonPropertyOrder;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.annotation.JsonTypeName;
import java.lang.annotation.Annotation;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import tools.jackson.databind.annotation.JsonNaming;

/**
 * Decides from its declaration whether Jackson reports each field that it passes over in a type. It does not if a
 * deserializer of the program takes part, or if an annotation or a getter without a setter makes it ignore a field.
 * A field with the name under which Jackson stores the subtype also needs the client's further checks.
 */
final class Declarations {
    private static final Set<Class<?>> HARMLESS = Set.of(JsonAlias.class, JsonInclude.class, JsonNaming.class,
            JsonPropertyDescription.class, JsonPropertyOrder.class, JsonSubTypes.class, JsonTypeName.class);
    private static final Pattern GETTER = Pattern.compile("(?:get|is)(.+)");

    private final Set<Class<?>> visited = new HashSet<>();

    private Declarations() {
    }

    static boolean reportsUnknownFields(Class<?> type) {
        return new Declarations().isPlain(type);
    }

    private boolean isPlain(Type type) {
        if (type instanceof ParameterizedType generic) {
            return isPlain(generic.getRawType()) && Stream.of(generic.getActualTypeArguments()).allMatch(this::isPlain);
        }
        if (!(type instanceof Class<?> kind)) {
            return false;
        }
        if (kind.isArray()) {
            return isPlain(kind.getComponentType());
        }
        if (isOfJdk(kind) || !visited.add(kind)) {
            return true;
        }
        return partsOf(kind).flatMap(part -> Stream.of(part.getAnnotations())).allMatch(Declarations::isHarmless)
                && (kind.isEnum() || hasPlainFields(kind)) && subtypeKeysOf(kind).noneMatch(key -> hasField(kind, key))
                && relativesOf(kind).allMatch(this::isPlain);
    }

    private static Stream<String> subtypeKeysOf(Class<?> type) {
        Stream<Class<?>> parents = Stream.concat(Stream.of(type.getInterfaces()),
                Stream.ofNullable(type.getSuperclass()));
        return Stream.concat(Stream.ofNullable(type.getAnnotation(JsonTypeInfo.class)).map(JsonTypeInfo::property),
                parents.flatMap(Declarations::subtypeKeysOf)).filter(key -> !key.isEmpty());
    }

    private static boolean hasField(Class<?> type, String key) {
        return partsOf(type).anyMatch(part -> part instanceof Field field && field.getName().equals(key)
                || part.isAnnotationPresent(JsonProperty.class)
                        && part.getAnnotation(JsonProperty.class).value().equals(key));
    }

    private boolean hasPlainFields(Class<?> type) {
        List<Field> fields = Stream.of(type.getDeclaredFields())
                .filter(field -> !Modifier.isStatic(field.getModifiers())).toList();
        boolean hasOnlyTheirGetters = Stream.of(type.getDeclaredMethods())
                .filter(method -> method.getParameterCount() == 0 && Modifier.isPublic(method.getModifiers()))
                .map(method -> GETTER.matcher(method.getName())).filter(Matcher::matches)
                .allMatch(getter -> fields.stream().map(Field::getName)
                        .anyMatch(name -> name.equalsIgnoreCase(getter.group(1)) || name.equals(getter.group())));
        return hasOnlyTheirGetters && fields.stream()
                .allMatch(field -> (type.isRecord() || isSetAsStored(field)) && isPlain(field.getGenericType()));
    }

    /** The setter of an Optional may make up a value for a field that is missing. */
    private static boolean isSetAsStored(Field field) {
        boolean isOpen = Modifier.isPublic(field.getModifiers()) && !Modifier.isFinal(field.getModifiers());
        boolean hasSetter = Stream.of(field.getDeclaringClass().getDeclaredMethods())
                .anyMatch(method -> method.getName().equalsIgnoreCase("set" + field.getName())
                        && List.of(method.getGenericParameterTypes()).equals(List.of(field.getGenericType())));
        return (isOpen || hasSetter) && !field.getType().getName().startsWith("java.util.Optional");
    }

    /** Returns the types whose annotations and fields a type inherits, and those that may stand in its place. */
    static Stream<Class<?>> relativesOf(Class<?> type) {
        List<Class<?>> relatives = new ArrayList<>(List.of(type.getInterfaces()));
        relatives.add(Objects.requireNonNullElse(type.getSuperclass(), Object.class));
        if (type.isSealed()) {
            relatives.addAll(List.of(type.getPermittedSubclasses()));
        }
        partsOf(type).flatMap(part -> Stream.ofNullable(part.getAnnotation(JsonSubTypes.class)))
                .flatMap(subtypes -> Stream.of(subtypes.value())).forEach(subtype -> relatives.add(subtype.value()));
        return relatives.stream();
    }

    private static Stream<AnnotatedElement> partsOf(Class<?> type) {
        List<AnnotatedElement> parts = new ArrayList<>(List.of(type.getDeclaredFields()));
        parts.add(type);
        parts.addAll(List.of(type.getDeclaredMethods()));
        for (var constructor : type.getDeclaredConstructors()) {
            parts.add(constructor);
            parts.addAll(List.of(constructor.getParameters()));
        }
        return parts.stream();
    }

    private static boolean isHarmless(Annotation annotation) {
        if (annotation instanceof JsonProperty property) {
            return property.access() == JsonProperty.Access.AUTO;
        }
        if (annotation instanceof JsonFormat format) {
            return format.shape() == JsonFormat.Shape.ANY || format.shape() == JsonFormat.Shape.STRING;
        }
        if (annotation instanceof JsonTypeInfo info) {
            return info.use() == JsonTypeInfo.Id.NAME && info.include() == JsonTypeInfo.As.PROPERTY
                    && info.defaultImpl() == JsonTypeInfo.class;
        }
        Class<?> kind = annotation.annotationType();
        return HARMLESS.contains(kind) || !(kind.isAnnotationPresent(JacksonAnnotation.class)
                || kind.isAnnotationPresent(JacksonAnnotationsInside.class));
    }

    static boolean isOfJdk(Class<?> type) {
        return type.getClassLoader() == null || type.getClassLoader() == ClassLoader.getPlatformClassLoader();
    }
}
