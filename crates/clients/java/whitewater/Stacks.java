package whitewater;

import java.util.Arrays;
import java.util.List;

/** Formats stack traces for failures, without this client's frames. */
final class Stacks {
    private static final int MAX_FRAMES = 12;
    // This also ends a chain of causes that is a cycle.
    private static final int MAX_EXCEPTIONS = 4;
    private static final String INDENT = "\n        ";
    private static final String PACKAGE = Stacks.class.getPackageName() + ".";
    // These are names, because a project may have only one of the two clients.
    private static final List<String> EVENT_LOOPS = List.of(PACKAGE + "Session", PACKAGE + "MachineServer");
    private static final List<String> HIDDEN = List.of(PACKAGE, "jdk.internal.reflect.", "java.lang.reflect.");

    private Stacks() { }

    static String describe(Throwable error) {
        StringBuilder text = new StringBuilder();
        Throwable current = error;
        for (int i = 0; current != null && i < MAX_EXCEPTIONS; i++) {
            text.append(i == 0 ? "" : "\ncaused by ").append(current).append(frames(current.getStackTrace()));
            if (current.getStackTrace().length == 0) {
                text.append(INDENT).append("no stack trace; run java with -XX:-OmitStackTraceInFastThrow");
            }
            current = current.getCause();
        }
        return text.toString();
    }

    static String frames(StackTraceElement[] stack) {
        List<StackTraceElement> frames = Arrays.stream(stack)
                .takeWhile(frame -> !EVENT_LOOPS.contains(frame.getClassName()))
                .filter(frame -> HIDDEN.stream().noneMatch(frame.getClassName()::startsWith))
                .toList();
        StringBuilder text = new StringBuilder();
        for (StackTraceElement frame : frames.subList(0, Math.min(frames.size(), MAX_FRAMES))) {
            // The names of hidden classes, such as lambdas, contain an address that differs between processes.
            String className = frame.getClassName().replaceFirst("\\$\\$Lambda.*", "");
            // Native and generated methods have no line.
            String place = frame.getLineNumber() > 0 ? frame.getFileName() + ":" + frame.getLineNumber() + " in " : "";
            text.append(INDENT).append(place).append(className.substring(className.lastIndexOf('.') + 1)).append('.')
                    .append(frame.getMethodName());
        }
        return frames.size() > MAX_FRAMES ? text + INDENT + "..." : text.toString();
    }
}
