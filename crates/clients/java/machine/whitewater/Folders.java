package whitewater;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Copies the folders of durable replicas. */
final class Folders {
    private Folders() { }

    /** Replaces {@code target}, which need not exist, with a copy of {@code source}. */
    static void replace(Path target, Path source) throws IOException {
        Path from = source.toAbsolutePath().normalize();
        Path to = target.toAbsolutePath().normalize();
        if (!Files.isDirectory(from) || from.startsWith(to) || to.startsWith(from)) {
            throw new IOException("cannot copy " + from + " to " + to + ": the source must be a separate folder");
        }
        delete(to);
        Files.createDirectories(to.getParent());
        copy(from.toRealPath(), to);
    }

    private static void copy(Path source, Path target) throws IOException {
        Files.copy(source, target, LinkOption.NOFOLLOW_LINKS);
        for (Path child : children(source)) {
            try {
                copy(child, target.resolve(child.getFileName()));
            } catch (NoSuchFileException removed) {
                // A background thread of the machine, such as a compaction, has removed it meanwhile.
            }
        }
    }

    private static void delete(Path path) throws IOException {
        for (Path child : children(path)) {
            delete(child);
        }
        Files.deleteIfExists(path);
    }

    private static List<Path> children(Path path) throws IOException {
        if (!Files.isDirectory(path, LinkOption.NOFOLLOW_LINKS)) {
            return List.of();
        }
        try (Stream<Path> children = Files.list(path)) {
            return children.toList();
        }
    }
}
