package sierradb.client;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.function.Function;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.MapperFeature;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.cfg.CoercionAction;
import tools.jackson.databind.cfg.CoercionInputShape;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.type.LogicalType;

/** The class that the README of 0.9.0 has told users to copy. Programs still have it, and stores have its events. */
final class CopiedCodecs {
    private static final JsonMapper JSON = JsonMapper.builder()
            .enable(DeserializationFeature.FAIL_ON_NULL_CREATOR_PROPERTIES)
            .changeDefaultNullHandling(usual -> JsonSetter.Value.forContentNulls(Nulls.FAIL))
            .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT).disable(MapperFeature.ALLOW_COERCION_OF_SCALARS)
            .withCoercionConfig(LogicalType.Textual, text -> text
                    .setCoercion(CoercionInputShape.Integer, CoercionAction.Fail)
                    .setCoercion(CoercionInputShape.Float, CoercionAction.Fail)
                    .setCoercion(CoercionInputShape.Boolean, CoercionAction.Fail))
            .addModule(asText(Instant.class, Instant::toString, Instant::parse))
            .addModule(asText(BigDecimal.class, n -> n.scale() < 0 ? n.toString() : n.toPlainString(), BigDecimal::new))
            .build();

    private CopiedCodecs() {
    }

    /** Returns the codec of a record. */
    static <T> Codec<T> codecOf(Class<T> type) {
        return Codec.of(JSON.writerFor(type)::writeValueAsString, JSON.readerFor(type)::readValue);
    }

    /** A number would lose digits as a decimal, and has no unit as a time. */
    private static <T> SimpleModule asText(Class<T> type, Function<T, String> print, Function<String, T> parse) {
        return new SimpleModule(type.getName())
                .addSerializer(type, new ValueSerializer<T>() {
                    @Override
                    public void serialize(T value, JsonGenerator out, SerializationContext context) {
                        out.writeString(print.apply(value));
                    }
                })
                .addDeserializer(type, new ValueDeserializer<>() {
                    @Override
                    public T deserialize(JsonParser parser, DeserializationContext context) {
                        return parse.apply(context.readValue(parser, String.class));
                    }
                });
    }
}
