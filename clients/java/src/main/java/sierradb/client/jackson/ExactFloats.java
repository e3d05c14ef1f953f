package sierradb.client.jackson;

import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.util.JsonParserDelegate;
import tools.jackson.databind.DatabindException;

/** Gives a float only if that gives the stored number back, and likewise a double for a whole number. */
final class ExactFloats extends JsonParserDelegate {
    /** A number has more digits than its type. The message continues a sentence about the field. */
    static final class RoundedException extends DatabindException {
        private static final long serialVersionUID = 1;

        RoundedException(JsonParser parser, String fault) {
            super(parser, fault);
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
            throw new RoundedException(this, "has more digits than a float can hold, so declare a double");
        }
        return value;
    }

    /** A whole number may be an id or an amount, whereas a long fraction is the result of a calculation. */
    @Override
    public double getDoubleValue() {
        double value = super.getDoubleValue();
        if (Math.abs(value) >= 0x1p53 && hasToken(JsonToken.VALUE_NUMBER_INT)
                && !isSame(new BigDecimal(getString()).stripTrailingZeros(), value)) {
            throw new RoundedException(this, "is a whole number with more digits than a double can hold, so declare "
                    + "a long or a BigInteger");
        }
        return value;
    }

    /** Go and JavaScript write a large double as a whole number, with zeros for the digits that it does not need. */
    private static boolean isSame(BigDecimal stored, double value) {
        MathContext digits = new MathContext(stored.precision(), RoundingMode.HALF_EVEN);
        return Double.isFinite(value) && (stored.compareTo(BigDecimal.valueOf(value)) == 0
                || stored.compareTo(new BigDecimal(value, digits)) == 0);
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
