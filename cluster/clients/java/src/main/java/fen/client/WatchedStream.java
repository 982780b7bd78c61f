package fen.client;

import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** A stream with a read timeout: a read that blocks for too long closes the stream and throws. */
final class WatchedStream extends FilterInputStream {
    private final Executor timer;
    private final long timeoutNs;
    /** When the current read began; zero between reads. */
    private volatile long readingSince;
    private volatile boolean isClosed;

    WatchedStream(InputStream stream, long timeoutMs) {
        super(stream);
        this.timeoutNs = timeoutMs * 1_000_000;
        this.timer = CompletableFuture.delayedExecutor(timeoutMs / 4, TimeUnit.MILLISECONDS);
        timer.execute(this::watch);
    }

    private void watch() {
        long since = readingSince;
        if (since != 0 && System.nanoTime() - since > timeoutNs) {
            close();
        } else if (!isClosed) {
            timer.execute(this::watch);
        }
    }

    @Override
    public void close() {
        isClosed = true;
        try {
            in.close();
        } catch (IOException ignored) {
            // The stream is not used again.
        }
    }

    @Override
    public int read(byte[] into, int offset, int length) throws IOException {
        readingSince = System.nanoTime() | 1;
        int read = super.read(into, offset, length);
        readingSince = 0;
        if (read < 0 && isClosed) {
            throw new IOException("read timed out");
        }
        return read;
    }
}
