package repairs;

import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;

/** Saves space in /tmp, which is RAM on a VM. Aether writes a file for each read of a JAR: 26 in a release of two slices. */
public final class JarLinks {
    /** Replaces the new file with a hard link to an identical file. The path stays the same: see clean-tmp.sh. */
    public static synchronized URI share(Path written) {
        File file = written.toFile();
        for (File other : file.getParentFile().listFiles()) {
            if (other.getName().startsWith("aether-") && other.length() == file.length() && !other.equals(file)) {
                File link = new File(file.getPath().concat(".link"));
                try {
                    Files.createLink(link.toPath(), other.toPath());
                    if (Files.mismatch(written, link.toPath()) < 0 && link.renameTo(file)) {
                        break;
                    }
                } catch (IOException _) {
                    // The supervisor has just removed the other file, or the file system has no links.
                } finally {
                    link.delete();
                }
            }
        }
        return written.toUri();
    }
}
