package sierradb.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;

/** A connection to a real node that can lose a reply, or change it. */
final class Proxy implements AutoCloseable {
    private final AtomicBoolean loseNextAppend = new AtomicBoolean();
    private final Map<String, String> replaced = new ConcurrentHashMap<>();
    private final Listener listener;

    Proxy(int port) throws IOException {
        listener = new Listener(client -> serve(client, port));
    }

    String address() {
        return listener.address();
    }

    int connections() {
        return listener.connections();
    }

    void loseNextAppend() {
        loseNextAppend.set(true);
    }

    /** Replaces a whole string of a reply by another one. */
    void replaceInReplies(String text, String replacement) {
        replaced.put(FakeNode.encode(text), FakeNode.encode(replacement));
    }

    boolean hasLost() {
        return !loseNextAppend.get();
    }

    private void serve(Socket client, int port) throws IOException {
        AtomicBoolean lose = new AtomicBoolean();
        try (Socket node = new Socket(InetAddress.getLoopbackAddress(), port)) {
            node.setTcpNoDelay(true);
            Listener.beside(() -> pump(client, node, request -> {
                lose.compareAndSet(false, request.contains("APPEND") && loseNextAppend.getAndSet(false));
                return request;
            }));
            pump(node, client, reply -> lose.get() ? null : rewrite(reply));
        }
    }

    private String rewrite(String reply) {
        String text = reply;
        for (Map.Entry<String, String> pair : replaced.entrySet()) {
            text = text.replace(pair.getKey(), pair.getValue());
        }
        return text;
    }

    /** Copies bytes through a function, which sees one character for each, and closes both sides by returning null. */
    private static void pump(Socket from, Socket to, UnaryOperator<String> change) throws IOException {
        try (from; to) {
            byte[] buffer = new byte[1 << 16];
            for (int n = from.getInputStream().read(buffer); n > 0; n = from.getInputStream().read(buffer)) {
                String changed = change.apply(new String(buffer, 0, n, ISO_8859_1));
                if (changed == null) {
                    return;
                }
                to.getOutputStream().write(changed.getBytes(ISO_8859_1));
            }
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
