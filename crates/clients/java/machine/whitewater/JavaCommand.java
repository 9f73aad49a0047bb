package whitewater;

import java.io.File;
import java.io.IOException;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Builds the command that starts a replica's JVM. It still works after the build tool has exited, for replays. */
final class JavaCommand {
    // These JVMs are too short-lived for the optimizing compiler. With UsePerfData, a killed one leaves a file behind.
    private static final List<String> OPTIONS =
            List.of("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData");

    private JavaCommand() { }

    /** Writes the arguments to a file, because a class path is too long for a report, and returns the command. */
    static String write(CallingMethod test, List<String> options) throws IOException {
        List<String> arguments = new ArrayList<>(OPTIONS);
        arguments.add(test.type().desiredAssertionStatus() ? "-ea" : "-da");
        arguments.add("-Dfile.encoding=" + Charset.defaultCharset());
        arguments.addAll(options);
        arguments.addAll(List.of("-cp", classPath(test.type()), CallingMethod.class.getName(), test.type().getName(),
                test.method()));
        String file = ".whitewater/" + test.name() + ".args";
        Files.createDirectories(Path.of(".whitewater"));
        test.saveProperties();
        Files.write(Path.of(file), arguments.stream().map(JavaCommand::quote).toList(),
                Charset.forName(System.getProperty("native.encoding")));
        return launcher() + " @" + file;
    }

    /** This JVM's launcher, which a build tool's toolchain may have chosen. */
    private static String launcher() throws IOException {
        String name = File.separatorChar == '\\' ? "java.exe" : "java";
        Path own = Path.of(System.getProperty("java.home"), "bin", name);
        Optional<File> onPath = split(MachineServer.variable("PATH")).stream().map(folder -> new File(folder, name))
                .filter(File::canExecute).findFirst();
        return onPath.isPresent() && Files.isSameFile(onPath.get().toPath(), own)
                ? "java" : quote(own.toString().replace(File.separatorChar, '/'));
    }

    private static String classPath(Class<?> test) {
        Set<String> entries = new LinkedHashSet<>();
        // The tests of a module are patched into it, and so are on neither path.
        if (test.getModule().isNamed()) {
            entries.add(path(test.getProtectionDomain().getCodeSource().getLocation()));
        }
        addEntries(test.getClassLoader(), entries);
        return String.join(File.pathSeparator, entries);
    }

    private static void addEntries(ClassLoader loader, Set<String> entries) {
        if (loader == null) {
            return;
        }
        addEntries(loader.getParent(), entries);
        if (loader == ClassLoader.getSystemClassLoader()) {
            // Surefire starts from a temporary jar, but replaces java.class.path with that jar's entries.
            entries.addAll(split(System.getProperty("java.class.path", "")));
            entries.addAll(split(System.getProperty("jdk.module.path", "")));
        } else if (loader instanceof URLClassLoader urls) {
            // JUnit's console launcher, and Surefire without a fork, have a loader for the tests.
            Stream.of(urls.getURLs()).filter(url -> url.getProtocol().equals("file")).map(JavaCommand::path)
                    .forEach(entries::add);
        }
    }

    private static String path(URL url) {
        try {
            return Path.of(url.toURI()).toString();
        } catch (URISyntaxException notEscaped) {
            return url.getPath();
        }
    }

    private static List<String> split(String paths) {
        return paths.isEmpty() ? List.of() : List.of(paths.split(File.pathSeparator));
    }

    private static String quote(String word) {
        return '"' + word.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n") + '"';
    }
}
