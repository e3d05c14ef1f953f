package sierradb.client.jackson;

import com.fasterxml.jackson.annotation.JsonBackReference;
import java.time.Year;
import java.time.temporal.TemporalAccessor;
import java.time.temporal.TemporalAmount;
import java.util.Calendar;
import java.util.Date;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.deser.CreatorProperty;
import tools.jackson.databind.deser.SettableBeanProperty;
import tools.jackson.databind.deser.ValueDeserializerModifier;
import tools.jackson.databind.deser.bean.BeanDeserializerBase;
import tools.jackson.databind.deser.std.DelegatingDeserializer;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.type.ArrayType;

/**
 * Refuses what Jackson has no setting for: a number for a time, a byte above 127, which would become negative, a
 * number that a float or a double would round, and a missing field of a class with setters.
 */
final class StrictDeserializer extends DelegatingDeserializer {
    private static final Pattern NUMBER = Pattern.compile("-?[.\\d]+([eE][-+]?\\d+)?");

    private final boolean hasPattern; // which tells what a text of digits means, such as 31.03.2026

    private StrictDeserializer(ValueDeserializer<?> usual, boolean hasPattern) {
        super(usual);
        this.hasPattern = hasPattern;
    }

    static SimpleModule module() {
        return new SimpleModule("strict").setDeserializerModifier(new ValueDeserializerModifier() {
            @Override
            public ValueDeserializer<?> modifyDeserializer(DeserializationConfig config, BeanDescription.Supplier type,
                    ValueDeserializer<?> usual) {
                boolean isChecked = isTime(type.getBeanClass()) || isByte(type.getBeanClass()) || hasSetters(usual);
                return isChecked || hasFloats(type.getBeanClass()) ? new StrictDeserializer(usual, false) : usual;
            }

            @Override
            public ValueDeserializer<?> modifyArrayDeserializer(DeserializationConfig config, ArrayType type,
                    BeanDescription.Supplier description, ValueDeserializer<?> usual) {
                return hasFloats(type.getRawClass()) ? new StrictDeserializer(usual, false) : usual;
            }
        });
    }

    private static boolean isTime(Class<?> type) {
        return type != Year.class && !type.isEnum() && Stream.of(TemporalAccessor.class, TemporalAmount.class,
                Date.class, Calendar.class).anyMatch(kind -> kind.isAssignableFrom(type));
    }

    private static boolean isByte(Class<?> type) {
        return type == byte.class || type == Byte.class;
    }

    private static boolean hasFloats(Class<?> type) {
        return type == double.class || type == Double.class || type == double[].class
                || type == float.class || type == Float.class || type == float[].class;
    }

    private static boolean hasSetters(ValueDeserializer<?> usual) {
        if (usual instanceof BeanDeserializerBase bean && !bean.getValueInstantiator().canCreateUsingDelegate()) {
            for (var fields = bean.properties(); fields.hasNext();) {
                if (!(fields.next() instanceof CreatorProperty)) {
                    return true;
                }
            }
        }
        return false;
    }

    @Override
    protected ValueDeserializer<?> newDelegatingInstance(ValueDeserializer<?> usual) {
        return new StrictDeserializer(usual, hasPattern);
    }

    @Override
    public ValueDeserializer<?> createContextual(DeserializationContext context, BeanProperty field) {
        ValueDeserializer<?> strict = super.createContextual(context, field);
        return findFormatOverrides(context, field, handledType()).hasPattern()
                ? new StrictDeserializer(strict.getDelegatee(), true) : strict;
    }

    @Override
    public Object deserialize(JsonParser parser, DeserializationContext context) {
        if (hasFloats(handledType())) {
            return super.deserialize(new ExactFloats(parser), context);
        }
        if (isByte(handledType())) {
            return parser.isExpectedNumberIntToken() && parser.getIntValue() > Byte.MAX_VALUE
                    ? context.reportInputMismatch(this, "a byte ends at 127") : super.deserialize(parser, context);
        }
        if (!(getDelegatee() instanceof BeanDeserializerBase bean)) { // so this is a time
            boolean isFormatted = hasPattern && !parser.currentToken().isNumeric();
            return !isFormatted && NUMBER.matcher(parser.getString()).matches()
                    ? context.reportInputMismatch(this, "a number has no unit: expected a text")
                    : super.deserialize(parser, context);
        }
        if (parser.currentToken().isScalarValue()) {
            return super.deserialize(parser, context);
        }
        ObjectNode fields = context.readValue(parser, ObjectNode.class);
        bean.properties().forEachRemaining(field -> require(field, fields, context));
        try (JsonParser again = context.treeAsTokens(fields)) {
            again.nextToken();
            return super.deserialize(again, context);
        }
    }

    private static void require(SettableBeanProperty field, ObjectNode fields, DeserializationContext context) {
        boolean isLink = field.getMember() != null && field.getMember().hasAnnotation(JsonBackReference.class);
        if (isLink || fields.hasNonNull(field.getName()) || field.findAliases(context.getConfig()).stream()
                .anyMatch(alias -> fields.hasNonNull(alias.getSimpleName()))) {
            return;
        }
        if (!field.getType().getRawClass().getName().startsWith("java.util.Optional")) {
            context.reportInputMismatch(field, "a field that is no Optional is missing or null");
        }
        fields.putNull(field.getName()); // so that the setter gets an empty Optional
    }
}
