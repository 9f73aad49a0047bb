package whitewater;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;

/** The streams of one call to persist or restore, with the faults that its request asks for. */
final class SnapshotStreams {
    private final long failAt;
    private final boolean hasShortReads;
    private boolean hasFailed;

    SnapshotStreams(Fields request) {
        failAt = request.get("stream_error_at") instanceof Long offset ? offset : Long.MAX_VALUE;
        hasShortReads = MachineRandom.mix(request.number("seed")) % 2 == 0;
    }

    boolean hasFailed() {
        return hasFailed;
    }

    OutputStream sink(ByteArrayOutputStream data) {
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                write(new byte[] {(byte) value});
            }

            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                int count = (int) Math.min(length, failAt - data.size());
                data.write(bytes, offset, count);
                if (count < length) {
                    throw fail();
                }
            }
        };
    }

    InputStream source(byte[] data) {
        InputStream rest = new ByteArrayInputStream(data, 0, (int) Math.min(data.length, failAt));
        return new InputStream() {
            @Override
            public int read() throws IOException {
                return checked(rest.read());
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                int count = hasShortReads ? (Math.min(length, rest.available()) + 1) / 2 : length;
                return length == 0 ? 0 : checked(rest.read(bytes, offset, count));
            }

            /** As for a file, this includes the bytes that will turn out to be unreadable. */
            @Override
            public int available() throws IOException {
                return rest.available() + (int) Math.max(0, data.length - failAt);
            }

            private int checked(int result) throws IOException {
                if (result < 0 && failAt < data.length) {
                    throw fail();
                }
                return result;
            }
        };
    }

    private IOException fail() {
        hasFailed = true;
        return new IOException("input/output error (injected by Whitewater)");
    }
}
