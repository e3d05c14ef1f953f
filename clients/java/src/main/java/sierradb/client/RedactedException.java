package sierradb.client;

/**
 * Stands for an error in a log or a span. It has the error's type, code, causes and stack frames, but not its text,
 * which may quote the data of an event. See {@link Options#logErrorTexts}.
 */
public final class RedactedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String type;
    private final transient Throwable original;

    RedactedException(Throwable original, String text, Throwable cause) {
        super(text, cause);
        this.original = original;
        type = original instanceof SierraException own ? own.code() : original.getClass().getName();
        setStackTrace(original.getStackTrace());
    }

    /** Returns the name of the error's class, or the code of a {@link SierraException}. */
    public String type() {
        return type;
    }

    /**
     * Throws the error itself, even if it is a checked exception, as one of a function in Kotlin may be.
     *
     * @param <E> lets the compiler take the error for an unchecked one
     */
    @SuppressWarnings("unchecked")
    <E extends Throwable> RuntimeException rethrowOriginal() throws E {
        throw (E) original;
    }

    @Override
    public String toString() {
        return getMessage();
    }
}
