package repairs;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.net.URLConnection;

/**
 * Reads a resource without leaving its JAR open. Aether reads a slice's dependencies through a class loader that it never
 * closes, so the JDK's cache keeps the JAR open and its directory in the heap: about 1 MB with ordinary libraries.
 */
public final class Loaders {
    /** Works like getResourceAsStream, but bypasses the JDK's cache of open JARs. */
    public static InputStream readUncached(ClassLoader loader, String name) {
        URL resource = loader.getResource(name);
        if (resource == null) {
            return null;
        }
        try {
            URLConnection connection = resource.openConnection();
            connection.setUseCaches(false);
            return connection.getInputStream();
        } catch (IOException _) {
            return null;
        }
    }
}
