package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import redis.clients.jedis.util.RedisInputStream;

/** Makes nodes that answer what a test tells them to. */
final class FakeNode {
    /** Returns the reply to a command in RESP3, or null to close the connection. */
    interface Script {
        String answer(List<String> words) throws InterruptedException;
    }

    private FakeNode() {
    }

    static Listener start(Script script) throws IOException {
        return new Listener(socket -> serve(socket, script));
    }

    static void serve(Socket socket, Script script) throws IOException, InterruptedException {
        serve(socket, hello("0.11.0", "x"), script);
    }

    static void serve(Socket socket, Map<String, ?> hello, Script script) throws IOException, InterruptedException {
        serve(socket, new RedisInputStream(socket.getInputStream()), hello, script);
    }

    /** Lets the script see in the input whether a further command has come. */
    static void serve(Socket socket, RedisInputStream in, Map<String, ?> hello, Script script)
            throws IOException, InterruptedException {
        while (true) {
            List<String> words = readCommand(in);
            String reply = words.get(0).equals("HELLO") ? encode(hello)
                    : words.contains("COMMIT-TIMES") ? encode("OK") : script.answer(words);
            if (reply == null) {
                return;
            }
            socket.getOutputStream().write(reply.getBytes(UTF_8));
        }
    }

    /** Returns the reply to HELLO. */
    static Map<String, Object> hello(String version, String id) {
        return Map.of("proto", 3, "version", version, "peer_id", id, "num_partitions", 2,
                "max_argument_bytes", Long.MAX_VALUE, "max_command_bytes", Long.MAX_VALUE);
    }

    /** Returns the fields of an event without content, to which a test may add. */
    static Map<String, Object> event(String stream, int version) {
        Map<String, Object> e = new HashMap<>(Map.of("stream_id", stream, "stream_version", version));
        List.of("event_id", "partition_key", "transaction_id").forEach(f -> e.put(f, new UUID(0, 0).toString()));
        List.of("timestamp", "partition_id", "partition_sequence").forEach(f -> e.put(f, 0));
        List.of("event_name", "payload", "metadata").forEach(f -> e.put(f, ""));
        return e;
    }

    static String error(String line) {
        return "-" + line + "\r\n";
    }

    static String encode(Object value) {
        if (value instanceof Map<?, ?> map) {
            return "%" + map.size() + "\r\n" + map.entrySet().stream()
                    .map(e -> encode(e.getKey()) + encode(e.getValue())).collect(Collectors.joining());
        }
        if (value instanceof List<?> list) {
            return "*" + list.size() + "\r\n" + list.stream().map(FakeNode::encode).collect(Collectors.joining());
        }
        return value instanceof String s ? "$" + s.getBytes(UTF_8).length + "\r\n" + s + "\r\n" : ":" + value + "\r\n";
    }

    private static List<String> readCommand(RedisInputStream in) throws IOException {
        List<String> words = new ArrayList<>();
        for (int n = Integer.parseInt(in.readLine().substring(1)); n > 0; n--) {
            int length = Integer.parseInt(in.readLine().substring(1));
            byte[] word = new byte[length + 2];
            in.readNBytes(word, 0, word.length);
            words.add(new String(word, 0, length, UTF_8));
        }
        return words;
    }
}
