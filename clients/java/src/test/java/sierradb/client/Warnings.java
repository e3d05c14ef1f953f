package sierradb.client;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;

/**
 * Collects the warnings about mistakes that the client logs in the current thread, and in the workers that this thread
 * starts. Other tests run in other threads meanwhile.
 */
final class Warnings extends java.util.logging.Handler implements AutoCloseable {
    private static final Logger LOGGER = Logger.getLogger("sierradb");
    private static final ThreadLocal<Thread> STARTER = new InheritableThreadLocal<>() {
        @Override
        protected Thread childValue(Thread ofParent) {
            return Thread.currentThread() instanceof Loop ? ofParent : Thread.currentThread();
        }
    };

    private final Thread thread = Thread.currentThread();
    private final List<String> texts = new CopyOnWriteArrayList<>();
    private final StringBuffer printed = new StringBuffer();

    Warnings() {
        STARTER.set(thread);
        LOGGER.addHandler(this);
    }

    /** Returns what a logger prints for an error. */
    static String traceOf(Throwable error) {
        StringWriter trace = new StringWriter();
        error.printStackTrace(new PrintWriter(trace));
        return trace.toString();
    }

    List<String> texts() {
        return List.copyOf(texts);
    }

    /** Returns all entries as a logger prints them, also those with an error. */
    String printed() {
        return printed.toString();
    }

    void forgetFrom(int index) {
        texts.subList(index, texts.size()).clear();
    }

    @Override
    public void publish(LogRecord entry) {
        Thread owner = Thread.currentThread() instanceof Loop ? STARTER.get() : Thread.currentThread();
        if (owner == thread) {
            printed.append(new SimpleFormatter().format(entry));
        }
        if (owner == thread && entry.getLevel() == Level.WARNING && entry.getThrown() == null) {
            texts.add(entry.getMessage());
        }
    }

    @Override
    public void flush() {
    }

    @Override
    public void close() {
        LOGGER.removeHandler(this);
    }
}
