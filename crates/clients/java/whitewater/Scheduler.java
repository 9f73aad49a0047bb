package whitewater;

import java.util.BitSet;
import java.util.TreeSet;

/**
 * Runs any number of delayed tasks on the protocol's numbered timers. Each of the earliest tasks has a timer of its
 * own, so the simulator decides when it is due, even if the node's clock jumps. The others wait for a free timer.
 */
final class Scheduler {
    private static final int TIMER_COUNT = 256;

    private final Node node;
    private final Scheduled[] byTimer = new Scheduled[TIMER_COUNT];
    private final BitSet usedTimers = new BitSet();
    private final TreeSet<Scheduled> armed = new TreeSet<>();
    private final TreeSet<Scheduled> waiting = new TreeSet<>();
    private long nextSequence;

    Scheduler(Node node) {
        this.node = node;
    }

    Task schedule(long delay, Runnable action) {
        // Libraries use the largest delay to mean "never", and it must not overflow.
        Scheduled task = new Scheduled(node.now() + Math.min(Math.max(0, delay), Long.MAX_VALUE / 4), action);
        makeRoomFor(task);
        waiting.add(task);
        armNext();
        return task;
    }

    /** Returns a timer that runs the action, and that the simulator will set. No task can take it over. */
    int reserve(Runnable action) {
        Scheduled task = new Scheduled(Long.MIN_VALUE, action);
        makeRoomFor(task);
        if (armed.size() == TIMER_COUNT) {
            throw new IllegalStateException(TIMER_COUNT + " background captures are pending; wait for one to end");
        }
        assignTimer(task);
        return task.timer;
    }

    void fire(int timer) {
        Scheduled task = byTimer[timer];
        if (task != null) {
            disarm(task);
            armNext();
            task.action.run();
        }
    }

    private void armNext() {
        if (armed.size() < TIMER_COUNT && !waiting.isEmpty()) {
            Scheduled task = waiting.pollFirst();
            assignTimer(task);
            long delay = Math.max(0, task.deadline - node.now());
            node.response().effect("set_timer", json -> json.open('[').number(task.timer).number(delay).close(']'));
        }
    }

    private void makeRoomFor(Scheduled task) {
        if (armed.size() == TIMER_COUNT && task.compareTo(armed.last()) < 0) {
            Scheduled latest = armed.last();
            disarm(latest);
            waiting.add(latest);
        }
    }

    private void assignTimer(Scheduled task) {
        task.timer = usedTimers.nextClearBit(0);
        usedTimers.set(task.timer);
        byTimer[task.timer] = task;
        armed.add(task);
    }

    private void disarm(Scheduled task) {
        armed.remove(task);
        usedTimers.clear(task.timer);
        byTimer[task.timer] = null;
    }

    private final class Scheduled implements Task, Comparable<Scheduled> {
        private final long sequence = nextSequence++;
        private final long deadline;
        private final Runnable action;
        private int timer;

        Scheduled(long deadline, Runnable action) {
            this.deadline = deadline;
            this.action = action;
        }

        @Override
        public void cancel() {
            if (byTimer[timer] == this) {
                node.response().effect("cancel_timer", json -> json.number(timer));
                disarm(this);
                armNext();
            } else {
                waiting.remove(this);
            }
        }

        @Override
        public int compareTo(Scheduled other) {
            int order = Long.compare(deadline, other.deadline);
            return order != 0 ? order : Long.compare(sequence, other.sequence);
        }
    }
}
