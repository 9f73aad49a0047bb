package planted;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import whitewater.Machine;

/** JUnit 5: a nested, inherited test that passes only with its subclass, its setup, its JVM option and a property. */
class FiveTest {
    private String property;

    @BeforeEach
    void chooseProperty() {
        property = "first sum";
    }

    abstract static class Contract {
        abstract long first();

        @Test
        void sum() {
            Machine.of(env -> new AtomicLong(first()), (random, sum) -> random.integer())
                    .apply(AtomicLong::addAndGet).snapshots(AtomicLong::get, AtomicLong::set)
                    .simulatedClock().jvmOptions("-Dfirst sum=7").test("-j1");
        }
    }

    @Nested
    class Inner extends Contract {
        @Override
        long first() {
            return Long.getLong(property) + Long.getLong("user.second");
        }
    }
}
