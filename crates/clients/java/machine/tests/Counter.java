package planted;

import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import whitewater.Env;
import whitewater.Machine;

/** A durable sum with its applied index, and the bug that its argument names. */
final class Counter {
    private static String bug;
    private final Env env;
    private volatile boolean isStopping;
    private long applied;
    private long total;

    private Counter(Env env) throws IOException {
        this.env = env;
        if (Files.exists(env.dir().resolve("state"))) {
            ByteBuffer stored = ByteBuffer.wrap(Files.readAllBytes(env.dir().resolve("state")));
            applied = stored.getLong();
            total = stored.getLong();
        }
    }

    public static void main(String[] args) {
        bug = args[0];
        Machine.of(Counter::new, (random, counter) -> (byte) random.nextInt(1, 10))
                .codec(amount -> new byte[] {amount}, bytes -> bytes[0])
                .applyEntry(Counter::add).noSnapshots().omit("isStopping").simulatedClock()
                .durable().applied(counter -> counter.applied)
                .interrupt(counter -> counter.isStopping = true).close(Counter::store).serve();
    }

    private long add(Machine.Entry<Byte> entry) throws IOException {
        if (isStopping && !bug.equals("cancels")) {
            throw new IOException("shutting down");
        }
        applied = entry.index();
        if (bug.equals("index-first")) {
            store();
        }
        env.crashPoint();
        total += isStopping && bug.equals("cancels") ? 0 : entry.command();
        store();
        return total;
    }

    private void store() throws IOException {
        Path draft = env.dir().resolve("draft");
        try (FileOutputStream file = new FileOutputStream(draft.toFile())) {
            file.write(ByteBuffer.allocate(2 * Long.BYTES).putLong(applied).putLong(total).array());
            if (!bug.equals("no-fsync")) {
                file.getFD().sync();
            }
        }
        Files.move(draft, env.dir().resolve("state"), StandardCopyOption.ATOMIC_MOVE);
        try (FileChannel folder = FileChannel.open(env.dir())) {
            folder.force(true);
        }
    }
}
