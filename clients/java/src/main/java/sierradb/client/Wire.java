package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.Socket;
import java.util.List;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.util.RedisOutputStream;

/**
 * The protocol on a socket that is connected already. One thread may write while another reads.
 *
 * <p>This is the only class that uses Jedis, and it uses only the part that is the same in Jedis 5 to 8.
 */
final class Wire {
    private static final int BUFFER_BYTES = 16 << 10;

    // It only reads. After a write of its own has failed, it would read in the thread that writes.
    private final redis.clients.jedis.Connection in;
    private final RedisOutputStream out;

    Wire(Socket connected) throws IOException {
        in = new redis.clients.jedis.Connection(() -> connected);
        try {
            in.connect(); // without a greeting or retries of its own
        } catch (JedisConnectionException e) {
            throw causeOf(e);
        }
        out = new RedisOutputStream(connected.getOutputStream(), BUFFER_BYTES);
    }

    /** Adds a command to the buffer, which is sent when it is full. */
    void write(List<byte[]> words) throws IOException {
        out.write((byte) '*');
        out.writeIntCrLf(words.size());
        for (byte[] word : words) {
            out.write((byte) '$');
            out.writeIntCrLf(word.length);
            out.write(word);
            out.writeCrLf();
        }
    }

    void flush() throws IOException {
        out.flush();
    }

    /** Returns the next reply, or throws it as a SierraException if it is an error. */
    Reply read() throws IOException {
        try {
            return new Reply(in.getOne());
        } catch (JedisDataException e) {
            throw SierraException.fromReply(decoded(e.getMessage()));
        } catch (JedisConnectionException e) {
            throw causeOf(e);
        }
    }

    private static IOException causeOf(JedisConnectionException e) {
        return e.getCause() instanceof IOException cause ? cause : new IOException(e.getMessage(), e);
    }

    /** Jedis makes a character of each byte of an error, and extends its sign. */
    private static String decoded(String error) {
        byte[] bytes = new byte[error.length()];
        for (int i = 0; i < bytes.length; i++) {
            bytes[i] = (byte) error.charAt(i);
            if ((char) bytes[i] != error.charAt(i)) { // this release of Jedis has decoded the text
                return error;
            }
        }
        return new String(bytes, UTF_8);
    }
}
