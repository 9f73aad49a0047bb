package whitewater;

import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneId;
import java.util.Random;

/** The surroundings of one replica of a state machine. */
public final class Env {
    private final int node;
    private final String dir;
    private final Random random = new Random(0);
    private volatile Instant now;
    private int pointsUntilFault;
    private Runnable fault;

    Env(int node, String dir) {
        this.node = node;
        this.dir = dir;
    }

    /** The replica's ID, from 1 to 3. */
    public int node() {
        return node;
    }

    /** The folder of a durable machine, which survives restarts. */
    public Path dir() {
        if (dir == null) {
            throw new Misuse("env.dir() is only for a machine with files; call durable() in the test");
        }
        return Path.of(dir);
    }

    /** The replica's simulated clock, in its time zone. Replicas apply an entry up to weeks apart. */
    public Clock clock() {
        InstantSource source = () -> now;
        return source.withZone(ZoneId.systemDefault());
    }

    /** Random numbers that differ between replicas, and repeat in a replay. */
    public Random random() {
        return random;
    }

    /** Marks a moment at which the replica may be killed, such as between two writes. */
    public synchronized void crashPoint() {
        if (pointsUntilFault > 0 && --pointsUntilFault == 0) {
            fault.run();
        }
    }

    void beginCall(Fields request) {
        now = Instant.ofEpochMilli(request.number("now_ms"));
        random.setSeed(MachineRandom.mix(request.number("seed")));
    }

    synchronized void arm(int point, Runnable action) {
        pointsUntilFault = point;
        fault = action;
    }

    /** Also waits for a fault that another thread has reached. */
    synchronized void disarm() {
        pointsUntilFault = 0;
    }
}
