package planted;

import org.junit.Before;
import org.junit.Test;
import whitewater.Machine;

/** JUnit 4: a test whose setup plants the bug in the variable BUG. */
public class FourTest {
    private String bug;

    /** Each replica's JVM must repeat this. */
    @Before
    public void chooseBug() {
        bug = System.getenv("BUG");
    }

    /** With the bug `twice`, it is the test that is wrong. */
    @Test
    public void registry() {
        Machine<?, ?> machine = Registry.machine(bug);
        machine.test("-j1");
        if (bug.equals("twice")) {
            machine.test();
        }
    }
}
