package sierradb.client.jackson;

import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import tools.jackson.core.JsonParser;
import tools.jackson.core.util.JsonParserDelegate;
import tools.jackson.databind.DatabindException;

/** Gives a float only if that gives the stored number back. */
final class ExactFloats extends JsonParserDelegate {
    /** A number has more digits than a float. */
    static final class RoundedException extends DatabindException {
        private static final long serialVersionUID = 1;

        RoundedException(JsonParser parser) {
            super(parser, "a float would round the number");
        }
    }

    ExactFloats(JsonParser parser) {
        super(parser);
    }

    @Override
    public float getFloatValue() {
        String text = getString();
        float value = Float.parseFloat(text);
        if (!text.equals(Float.toString(value)) && !isSame(new BigDecimal(text).stripTrailingZeros(), value)) {
            throw new RoundedException(this);
        }
        return value;
    }

    /** Writers print a float with different numbers of digits, so 0.100000001 counts as well as 0.1. */
    private static boolean isSame(BigDecimal stored, float value) {
        // Go prints 1/4096 as 0.00024414063. It rounds each other tie to an even digit, as Java does.
        RoundingMode tie = Math.abs(value) == 0x1p-12f ? RoundingMode.HALF_UP : RoundingMode.HALF_EVEN;
        MathContext digits = new MathContext(stored.precision(), tie);
        return Float.isFinite(value) && (stored.compareTo(new BigDecimal(Float.toString(value))) == 0
                || stored.compareTo(new BigDecimal(value, digits)) == 0);
    }
}
