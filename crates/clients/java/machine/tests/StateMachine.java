package io.microraft.statemachine;

import java.util.List;
import java.util.function.Consumer;

/** Stands in for MicroRaft's interface, which Debian does not package. */
public interface StateMachine {
    /** Applies an entry. */
    Object runOperation(long index, Object operation);

    /** Captures the state. */
    void takeSnapshot(long index, Consumer<Object> chunks);

    /** Replaces the state. */
    void installSnapshot(long index, List<Object> chunks);

    /** The first entry of a leader. */
    Object getNewTermOperation();
}
