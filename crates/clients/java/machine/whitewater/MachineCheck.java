package whitewater;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Runs {@code whitewater test} for a test method, and turns its result into that of the test. */
final class MachineCheck {
    private static final int NOTHING_RAN = 4;
    private static final Set<CallingMethod> PASSED = ConcurrentHashMap.newKeySet();

    private MachineCheck() { }

    static void run(CallingMethod test, List<String> jvmOptions, List<String> arguments) {
        // A replica's JVM stops at the first call, so a second would pass untested. A failed test may be retried.
        if (PASSED.contains(test)) {
            throw new Misuse(test.name() + " has already tested a machine; give each call to test() its own method, "
                    + "and override an inherited one");
        }
        String program = MachineServer.variable("WHITEWATER");
        try {
            List<String> command = new ArrayList<>(List.of(program.isEmpty() ? "whitewater" : program, "test",
                    "--progress=none", "--test-name", test.name(), "--machine", JavaCommand.write(test, jvmOptions)));
            command.addAll(arguments);
            Stream.of(MachineServer.variable("WHITEWATER_ARGS").split("\\s+")).filter(word -> !word.isEmpty())
                    .forEach(command::add);
            execute(command, Path.of(".whitewater", test.name() + ".log"));
        } catch (IOException error) {
            throw new AssertionError("cannot write to .whitewater: " + error + "; run in a writable folder", error);
        }
        System.out.println("not tested: the effects of rules, extensions, JVM options and subclasses; "
                + "replicas ran only " + test.name() + " and its @Before methods");
        PASSED.add(test);
    }

    private static void execute(List<String> command, Path log) throws IOException {
        Files.write(log, new byte[0]);
        Process process = start(command, log);
        try {
            process.getOutputStream().close();
            int status = process.waitFor();
            String report = new String(Files.readAllBytes(log), StandardCharsets.UTF_8);
            if (status != 0 && !(status == NOTHING_RAN && command.contains("--regressions"))) {
                throw new AssertionError("whitewater test exited with status " + status + "\n" + report);
            }
            // A pass says what was not tested.
            System.out.print(report);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted; raise the test's timeout, or pass a lower --budget", error);
        } finally {
            process.destroy();
        }
    }

    private static Process start(List<String> command, Path log) {
        try {
            // A test's timeout could not interrupt a read from a pipe.
            return new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log.toFile()).start();
        } catch (IOException error) {
            throw new AssertionError(error.getMessage() + "\ninstall Whitewater's wheel with pip, or run "
                    + "cargo install --path crates/cli in its source; or set WHITEWATER to the command's path");
        }
    }
}
