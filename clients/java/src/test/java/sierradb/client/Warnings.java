package sierradb.client;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/**
 * Collects the warnings about mistakes that the client logs in the current thread, and in the workers that this thread
 * starts. Other tests run in other threads meanwhile.
 */
final class Warnings extends java.util.logging.Handler implements AutoCloseable {
    private static final Logger LOGGER = Logger.getLogger("sierradb");
    private static final ThreadLocal<Thread> STARTER = new InheritableThreadLocal<>() {
        @Override
        protected Thread childValue(Thread ofParent) {
            return Thread.currentThread();
        }
    };

    private final Thread thread = Thread.currentThread();
    private final List<String> texts = new CopyOnWriteArrayList<>();

    Warnings() {
        STARTER.set(thread);
        LOGGER.addHandler(this);
    }

    List<String> texts() {
        return List.copyOf(texts);
    }

    void forgetFrom(int index) {
        texts.subList(index, texts.size()).clear();
    }

    @Override
    public void publish(LogRecord entry) {
        Thread owner = Thread.currentThread() instanceof Loop ? STARTER.get() : Thread.currentThread();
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
