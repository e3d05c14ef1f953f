package sierradb.client;

import java.util.ArrayList;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Collects the warnings that the client logs in the current thread. Other tests run in other threads meanwhile. */
final class Warnings extends java.util.logging.Handler implements AutoCloseable {
    private static final Logger LOGGER = Logger.getLogger("sierradb");

    private final Thread thread = Thread.currentThread();
    private final List<String> texts = new ArrayList<>();

    Warnings() {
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
        if (Thread.currentThread() == thread && entry.getLevel() == Level.WARNING) {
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
