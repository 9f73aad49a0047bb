package whitewater;

import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;
import java.util.function.Consumer;

/** The kinds of function that a {@link Machine} takes. An exception fails the run, unless stated otherwise. */
public final class Calls {
    private Calls() { }

    /** A function of one argument. */
    public interface Unary<A, R> {
        /** Computes the value. */
        R call(A argument) throws Exception;
    }

    /** A function of two arguments. */
    public interface Binary<A, B, R> {
        /** Computes the value. */
        R call(A first, B second) throws Exception;
    }

    /** An action with one argument. */
    public interface Action<A> {
        /** Performs the action. */
        void call(A argument) throws Exception;
    }

    /** An action that gives a value to a machine. */
    public interface Update<M, V> {
        /** Performs the action. */
        void call(M machine, V value) throws Exception;
    }

    /** Applies several entries at once. */
    public interface Batch<M, C> {
        /** Calls {@code respond} for each entry, in order. That reads the result at once, so it may change later. */
        void call(M machine, List<Machine.Entry<C>> entries, Consumer<Object> respond) throws Exception;
    }

    /** A captured state. Entries may be applied, and snapshots restored, before it is written. */
    public interface Persist {
        /** Is called at most once. In some runs the stream fails, and this must then throw. */
        void writeTo(OutputStream sink) throws Exception;

        /** Is called last, even if the snapshot was never written. */
        default void release() throws Exception { }
    }

    /** Replaces the state with a snapshot. */
    public interface Restore<M> {
        /** In some runs reads are short. In others the stream fails, and this must then throw. */
        void call(M machine, long index, long term, InputStream source) throws Exception;
    }
}
