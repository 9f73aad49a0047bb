package whitewater;

import java.util.HashMap;
import java.util.Map;

/** What the nodes of one run share. Interleaved runs have one each, so that they cannot affect each other. */
final class Run {
    private final Map<Integer, Node> nodes = new HashMap<>();
    private final References references;
    private int captures;

    Run(boolean objectsByReference) {
        references = new References(objectsByReference);
    }

    Map<Integer, Node> nodes() {
        return nodes;
    }

    References references() {
        return references;
    }

    String newStateName() {
        captures++;
        return "state " + captures;
    }
}
