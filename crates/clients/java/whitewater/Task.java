package whitewater;

/** A task that {@link Node#after} has scheduled. */
public interface Task {
    /** Prevents the task from running. Does nothing if it has already run or been cancelled. */
    void cancel();
}
