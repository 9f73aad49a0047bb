package whitewater;

/** The result of a leadership transfer. */
public enum TransferOutcome {
    /** The target became leader. This is checked. */
    ELECTED,
    /** This node stepped down, whichever node succeeds it. This is checked. */
    DONE,
    /** The transfer began, and was abandoned. */
    GAVE_UP,
    /** The transfer did not begin. */
    REFUSED
}
