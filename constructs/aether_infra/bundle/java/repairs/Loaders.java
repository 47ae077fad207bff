package repairs;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.net.URLConnection;

/**
 * Aether reads a slice's dependencies through a class loader that it never closes. The JDK's cache then keeps the JAR
 * open, and its directory in the heap: about 1 MB for a JAR with ordinary libraries.
 */
public final class Loaders {
    /** Like getResourceAsStream, but without that cache. */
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
