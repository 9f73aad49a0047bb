package whitewater;

/** An error in the test and not in the machine. Its message has the remedy, so reports show no stack. */
final class Misuse extends IllegalStateException {
    private static final long serialVersionUID = 1;

    Misuse(String message) {
        super(message);
    }
}
