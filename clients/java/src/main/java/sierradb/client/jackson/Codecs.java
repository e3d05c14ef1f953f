package sierradb.client.jackson;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.Base64;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import sierradb.client.Codec;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.cfg.CoercionAction;
import tools.jackson.databind.cfg.CoercionInputShape;
import tools.jackson.databind.cfg.DateTimeFeature;
import tools.jackson.databind.cfg.EnumFeature;
import tools.jackson.databind.cfg.MapperConfig;
import tools.jackson.databind.deser.std.StdDeserializer;
import tools.jackson.databind.introspect.Annotated;
import tools.jackson.databind.introspect.AnnotatedMember;
import tools.jackson.databind.introspect.JacksonAnnotationIntrospector;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.ser.std.ToStringSerializerBase;
import tools.jackson.databind.type.LogicalType;

/**
 * Strict codecs for records and other classes, which honor Jackson's annotations. A field may be missing or null only
 * if it is an {@code Optional}. An enum is stored by its name, and a time with its offset. A number is never read as an
 * enum, a decimal, a time or a duration. {@code @JsonFormat} has no effect on an {@code Instant}, a
 * {@code ZonedDateTime} or a {@code BigDecimal}.
 */
public final class Codecs {
    private static final JsonMapper JSON = JsonMapper.builder()
            .enable(DeserializationFeature.FAIL_ON_NULL_CREATOR_PROPERTIES)
            .annotationIntrospector(new Annotations())
            .changeDefaultNullHandling(usual -> JsonSetter.Value.forContentNulls(Nulls.FAIL))
            .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT).disable(MapperFeature.ALLOW_COERCION_OF_SCALARS)
            .withCoercionConfig(LogicalType.Textual, text -> text
                    .setCoercion(CoercionInputShape.Integer, CoercionAction.Fail)
                    .setCoercion(CoercionInputShape.Float, CoercionAction.Fail)
                    .setCoercion(CoercionInputShape.Boolean, CoercionAction.Fail))
            .enable(EnumFeature.FAIL_ON_NUMBERS_FOR_ENUMS)
            .disable(EnumFeature.READ_ENUMS_USING_TO_STRING, EnumFeature.WRITE_ENUMS_USING_TO_STRING)
            .disable(DateTimeFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE).defaultLeniency(false)
            .addModule(StrictDeserializer.module()).addModule(Reporter.module()).addHandler(new Reporter())
            .addModule(asText(Instant.class, Instant::toString, Instant::parse))
            // Jackson shares one empty array among all results, so EventType would trust the equals of their records.
            .addModule(asText(byte[].class, Base64.getEncoder()::encodeToString, Base64.getDecoder()::decode))
            .addModule(asText(ZonedDateTime.class, DateTimeFormatter.ISO_ZONED_DATE_TIME::format, ZonedDateTime::parse))
            .addModule(asText(BigDecimal.class, n -> n.scale() < 0 ? n.toString() : n.toPlainString(), BigDecimal::new))
            .build();

    private static final class Annotations extends JacksonAnnotationIntrospector {
        private static final long serialVersionUID = 1;

        /** From 3.2 on, Jackson would pass 0 or false to a constructor for a field that is missing. */
        @Override
        public Boolean hasRequiredMarker(MapperConfig<?> config, AnnotatedMember member) {
            return member.getRawType().isPrimitive() ? Boolean.TRUE : super.hasRequiredMarker(config, member);
        }

        /** A pattern that is not lenient reads no date with yyyy, because that lacks the era. */
        @Override
        public JsonFormat.Value findFormat(MapperConfig<?> config, Annotated member) {
            JsonFormat.Value format = super.findFormat(config, member);
            return format != null && format.hasPattern() && !format.hasLenient() ? format.withLenient(true) : format;
        }
    }

    private Codecs() {
    }

    /**
     * Returns the codec of a class.
     *
     * @param <T> the type of the values
     */
    public static <T> Codec<T> codecOf(Class<T> type) {
        ObjectReader reader = JSON.readerFor(type);
        Codec.Conversion<T, String> toJson = JSON.writerFor(type)::writeValueAsString;
        Codec<T> codec = Declarations.reportsUnknownFields(type)
                ? Codec.reporting(toJson, (json, report) -> read(Reporter.reportingTo(report, reader), json))
                : Codec.of(toJson, json -> read(reader, json));
        return codec.storedNames(field -> StoredNames.find(JSON, type, field));
    }

    private static <T> T read(ObjectReader reader, String json) {
        try {
            return reader.readValue(json);
        } catch (JacksonException e) {
            String field = e.getPath().stream().map(Codecs::stepOf).collect(Collectors.joining());
            String fault = e instanceof ExactFloats.RoundedException
                    ? " " + e.getOriginalMessage()
                    : " is missing, null or of another type";
            throw new Codec.MisfitException("data" + field + fault, e);
        }
    }

    /** The key of a map may be data, such as an address. */
    private static String stepOf(JacksonException.Reference step) {
        String name = step.getPropertyName();
        return step.from() instanceof Map || name == null || !name.matches("[\\w$-]{1,64}") ? "[]" : "." + name;
    }

    /** A number would lose digits as a decimal, and has no unit as a time. */
    private static <T> SimpleModule asText(Class<T> type, Function<T, String> print, Function<String, T> parse) {
        return new SimpleModule(type.getName())
                .addSerializer(type, new ToStringSerializerBase(type) {
                    @Override
                    public String valueToString(Object value) {
                        return print.apply(type.cast(value));
                    }
                })
                .addDeserializer(type, new StdDeserializer<T>(type) {
                    @Override
                    public T deserialize(JsonParser parser, DeserializationContext context) {
                        return parse.apply(context.readValue(parser, String.class));
                    }
                });
    }
}
