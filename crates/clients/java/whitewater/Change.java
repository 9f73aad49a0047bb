package whitewater;

import java.util.Locale;

/**
 * A request to change the configuration to {@code target}.
 *
 * <p>With {@link Program#changeSteps}, {@code step} and {@code node} give the next single change towards the target.
 * They are null and 0 without that declaration, or if the node already reports the target.
 */
public record Change(Members target, Step step, int node) {
    /** A change of one node. {@code ADD_VOTER} makes an outsider a voter, and {@code PROMOTE} a learner. */
    public enum Step { ADD_LEARNER, ADD_VOTER, PROMOTE, DEMOTE, REMOVE }

    /** A change that a library may lack. {@code REUSE_ID} is the return of a node that was removed. */
    public enum Unsupported { ADD_LEARNER, ADD_VOTER, DEMOTE, REUSE_ID }

    static Change read(Fields event) {
        Fields step = event.object("step");
        String kind = step.text("kind");
        return new Change(Members.read(event.get("members")),
                kind == null ? null : Step.valueOf(kind.toUpperCase(Locale.ROOT)), step.integer("node"));
    }
}
