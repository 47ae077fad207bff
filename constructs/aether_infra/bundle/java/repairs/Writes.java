package repairs;

import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.ConcurrentNavigableMap;
import org.pragmatica.consensus.rabia.Batch;

/**
 * Gives different writes different ids, and confirms both writes if two are equal.
 *
 * <p>Consensus votes on a batch's id, which Aether derives from a hash code. The two removals that a stopping slice writes
 * have the same hash code. Only the submitting node computes the id, so the other nodes do not need this repair.
 */
public final class Writes {
    public static String digest(List<?> commands) throws IOException, NoSuchAlgorithmException, ReflectiveOperationException {
        var digest = MessageDigest.getInstance("SHA-256");
        describe(commands, new DataOutputStream(new DigestOutputStream(OutputStream.nullOutputStream(), digest)));
        return HexFormat.of().formatHex(digest.digest());
    }

    /** Merges equal pending batches. Aether would replace the first batch, and never confirm it to its caller. */
    public static Object addPending(ConcurrentNavigableMap<Object, Batch> pending, Object id, Object batch) {
        return pending.merge(id, (Batch) batch, (old, added) -> old.commands().equals(added.commands()) ? old.mergeWith(added) : added);
    }

    /** Serializes a value for the digest. A record's `toString` is ambiguous: it omits the package, and escapes no commas. */
    private static void describe(Object value, DataOutputStream output) throws IOException, ReflectiveOperationException {
        if (value instanceof Collection<?> items) {
            output.writeUTF("collection");
            output.writeInt(items.size());
            for (Object item : items) {
                describe(item, output);
            }
            return;
        }
        output.writeUTF(value == null ? "null" : value.getClass().getName());
        if (value instanceof Record) {
            for (var component : value.getClass().getRecordComponents()) {
                var accessor = component.getAccessor();
                accessor.setAccessible(true);
                describe(accessor.invoke(value), output);
            }
        } else {
            byte[] text = String.valueOf(value).getBytes(StandardCharsets.UTF_8);
            output.writeInt(text.length);
            output.write(text);
        }
    }
}
