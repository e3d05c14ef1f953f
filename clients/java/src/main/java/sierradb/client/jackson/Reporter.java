package sierradb.client.jackson;

import java.lang.reflect.RecordComponent;
import java.util.stream.IntStream;
import sierradb.client.Codec;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.deser.BeanDeserializerBuilder;
import tools.jackson.databind.deser.DeserializationProblemHandler;
import tools.jackson.databind.deser.ValueDeserializerModifier;
import tools.jackson.databind.deser.std.StdValueInstantiator;
import tools.jackson.databind.module.SimpleModule;

/** Tells the {@link Codec.Report} of a read of unknown fields, and of defaults that may vary. */
final class Reporter extends DeserializationProblemHandler {
    /** Returns a reader that fills a report. */
    static ObjectReader reportingTo(Codec.Report report, ObjectReader reader) {
        return reader.withAttribute(Reporter.class, report);
    }

    /** Returns the module that watches the constructors of records. */
    static SimpleModule module() {
        return new SimpleModule("defaults").setDeserializerModifier(new ValueDeserializerModifier() {
            @Override
            public BeanDeserializerBuilder updateBuilder(DeserializationConfig config, BeanDescription.Supplier type,
                    BeanDeserializerBuilder builder) {
                boolean isRecord = type.getBeanClass().isRecord();
                if (isRecord && builder.getValueInstantiator() instanceof StdValueInstantiator usual) {
                    builder.setValueInstantiator(new RecordInstantiator(usual, type.getBeanClass()));
                }
                return builder;
            }
        });
    }

    @Override
    public boolean handleUnknownProperty(DeserializationContext context, JsonParser parser,
            ValueDeserializer<?> deserializer, Object owner, String name) {
        boolean hasValue = !parser.hasToken(JsonToken.VALUE_NULL);
        if (hasValue && context.getAttribute(Reporter.class) instanceof Codec.Report report) {
            report.unknownField(name);
        }
        parser.skipChildren();
        return true;
    }

    /** Only an Optional may be missing. If the constructor fills one, a second call shows whether the value varies. */
    private static final class RecordInstantiator extends StdValueInstantiator {
        private final RecordComponent[] components;
        private final int[] optionals; // their indexes

        RecordInstantiator(StdValueInstantiator usual, Class<?> type) {
            super(usual);
            components = type.getRecordComponents();
            optionals = IntStream.range(0, components.length)
                    .filter(i -> components[i].getType().getName().startsWith("java.util.Optional")).toArray();
            IntStream.of(optionals).forEach(i -> components[i].getAccessor().trySetAccessible());
        }

        @Override
        public Object createFromObjectWith(DeserializationContext context, Object[] arguments) {
            Object made = super.createFromObjectWith(context, arguments);
            if (context.getAttribute(Reporter.class) instanceof Codec.Report report && changesOptional(made, arguments)
                    && !made.equals(super.createFromObjectWith(context, arguments))) {
                report.varyingValue();
            }
            return made;
        }

        private boolean changesOptional(Object made, Object[] arguments) {
            try {
                for (int i : optionals) {
                    if (i >= arguments.length || components[i].getAccessor().invoke(made) != arguments[i]) {
                        return true;
                    }
                }
                return false;
            } catch (ReflectiveOperationException hidden) {
                return true;
            }
        }
    }
}
