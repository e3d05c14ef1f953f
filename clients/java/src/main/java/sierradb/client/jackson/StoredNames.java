package sierradb.client.jackson;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import tools.jackson.databind.DatabindException;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.introspect.BeanPropertyDefinition;
import tools.jackson.databind.introspect.ClassIntrospector;
import tools.jackson.databind.json.JsonMapper;

/** Asks Jackson under which names it stores the fields of a class, at any depth. */
final class StoredNames {
    private final JsonMapper mapper;
    private final Set<Class<?>> visited = new HashSet<>();
    private final List<BeanPropertyDefinition> fields = new ArrayList<>();

    private StoredNames(JsonMapper mapper) {
        this.mapper = mapper;
    }

    /** Returns the name of a field in JSON, as {@link sierradb.client.Codec#storedNames} wants it. */
    static String find(JsonMapper mapper, Class<?> type, String name) {
        StoredNames names = new StoredNames(mapper);
        names.visit(mapper.constructType(type));
        if (names.fields.stream().anyMatch(field -> field.getName().equals(name))) {
            return name;
        }
        return names.fields.stream().filter(field -> field.getInternalName().equals(name))
                .map(BeanPropertyDefinition::getName).findFirst().orElse(name);
    }

    private void visit(JavaType type) {
        Class<?> kind = type.getRawClass();
        if (type.isArrayType()) {
            visit(type.getContentType());
        } else if (!kind.isEnum() && !Declarations.isOfJdk(kind) && visited.add(kind)) {
            for (BeanPropertyDefinition field : fieldsOf(mapper.constructType(kind))) {
                fields.add(field);
                visit(field.getPrimaryType());
            }
            Declarations.relativesOf(kind).filter(kind::isAssignableFrom).map(mapper::constructType)
                    .forEach(this::visit);
        }
        type.getBindings().getTypeParameters().forEach(this::visit);
    }

    private List<BeanPropertyDefinition> fieldsOf(JavaType type) {
        ClassIntrospector introspector = mapper.serializationConfig().classIntrospectorInstance();
        try {
            return introspector.introspectForSerialization(type, introspector.introspectClassAnnotations(type))
                    .findProperties().stream().filter(BeanPropertyDefinition::couldSerialize).toList();
        } catch (DatabindException | IllegalArgumentException unable) { // a serializer of the program may write it
            return List.of();
        }
    }
}
