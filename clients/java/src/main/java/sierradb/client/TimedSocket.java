package sierradb.client;

import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * A socket whose writes can time out, as its reads do. The time counts for each part of a write, so that a slow link
 * takes a command of any size, while a node that hangs is left.
 */
final class TimedSocket extends Socket {
    private static final int PART_BYTES = 32 << 10;

    private final Runnable onTimeout;
    private volatile int writeTimeoutMillis;

    /** onTimeout must close the socket, which ends the write. */
    TimedSocket(Runnable onTimeout) {
        this.onTimeout = onTimeout;
    }

    /** Zero stands for no limit, which spares a small command the timer. */
    void setWriteTimeout(int millis) {
        writeTimeoutMillis = millis;
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
        return new FilterOutputStream(super.getOutputStream()) {
            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                for (int done = 0; done < length; done += PART_BYTES) {
                    CompletableFuture<Void> written = startTimer();
                    try {
                        out.write(bytes, offset + done, Math.min(PART_BYTES, length - done));
                    } finally {
                        written.complete(null);
                    }
                }
            }
        };
    }

    private CompletableFuture<Void> startTimer() {
        CompletableFuture<Void> written = new CompletableFuture<>();
        if (writeTimeoutMillis > 0) {
            written.orTimeout(writeTimeoutMillis, TimeUnit.MILLISECONDS).exceptionally(late -> {
                onTimeout.run();
                return null;
            });
        }
        return written;
    }
}
