package whitewater;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.TimeUnit;

/** Sends responses. If a step hangs, it responds in that step's place with the stack of the stuck thread. */
final class Output {
    private static final int SAMPLES_PER_TIMEOUT = 20;

    private final OutputStream stream;
    private long steps;
    private boolean isInStep;

    Output(OutputStream stream) {
        this.stream = new BufferedOutputStream(stream, 1 << 16);
    }

    synchronized void beginStep() {
        steps++;
        isInStep = true;
    }

    synchronized void send(Response response, boolean flush) throws IOException {
        isInStep = false;
        response.writeTo(stream);
        if (flush) {
            // An unfinished line of the log also belongs to this step.
            System.err.flush();
            stream.flush();
        }
    }

    /** Starts to watch the calling thread. */
    void reportHangs(long timeoutMillis) {
        Thread watched = Thread.currentThread();
        Thread watchdog = new Thread(() -> {
            try {
                watch(watched, timeoutMillis);
            } catch (IOException | InterruptedException error) {
                System.err.println("cannot report a hung step: " + error);
            }
            Runtime.getRuntime().halt(1);
        }, "whitewater-watchdog");
        watchdog.setDaemon(true);
        watchdog.start();
    }

    private void watch(Thread watched, long timeoutMillis) throws IOException, InterruptedException {
        // The rest of the timeout is left for the report to arrive.
        long limit = timeoutMillis * 3 / 4;
        long lastStep = 0;
        long firstSeen = 0;
        while (true) {
            Thread.sleep(Math.max(1, timeoutMillis / SAMPLES_PER_TIMEOUT));
            synchronized (this) {
                if (steps != lastStep) {
                    lastStep = steps;
                    firstSeen = System.nanoTime();
                } else if (isInStep && TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - firstSeen) >= limit) {
                    sendHang(watched, limit);
                    // Whitewater ends the process. Until then, the lock keeps a slow step from responding too.
                    Thread.sleep(timeoutMillis);
                    return;
                }
            }
        }
    }

    private void sendHang(Thread watched, long millis) throws IOException {
        // The protocol recognizes a hang by the start of this text.
        StringBuilder text = new StringBuilder("TimeoutError: step took over ").append(millis / 1000.0);
        text.append(" seconds").append(Stacks.frames(watched.getStackTrace()));
        new JsonWriter().open('{').key("panic").string(text.toString()).close('}').writeLineTo(stream);
        stream.flush();
    }
}
