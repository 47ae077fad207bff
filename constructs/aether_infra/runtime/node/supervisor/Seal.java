package aetherinfra.supervisor;

import module java.base;

/**
 * Encrypts and authenticates the messages between two supervisors, with keys that only the cluster's secret yields.
 *
 * <p>A message is a random salt, and then frames of ChaCha20-Poly1305, so that a JAR needs no room in the heap. Each message
 * has a key of its own, the number of a frame is its nonce, and an empty frame marks the end. The key of a response also
 * depends on the salt of its request, so that nobody can replay an older response.
 */
record Seal(Keys keys) {
    /** The context of a request. That of a response is the salt of its request. */
    static final byte[] REQUEST = {};
    private static final int SALT_BYTES = 32;
    private static final int FRAME_BYTES = 1 << 14;
    private static final int TAG_BYTES = 16;
    private static final SecureRandom RANDOM = new SecureRandom();

    /** Writes one message, and returns its salt. */
    byte[] write(byte[] context, InputStream plain, OutputStream sealed) throws IOException {
        var salt = new byte[SALT_BYTES];
        RANDOM.nextBytes(salt);
        var frames = new Frames(Cipher.ENCRYPT_MODE, deriveKey(context, salt));
        var output = new DataOutputStream(new BufferedOutputStream(sealed));
        output.write(salt);
        byte[] content;
        do {
            content = plain.readNBytes(FRAME_BYTES);
            output.writeShort(content.length);
            output.write(frames.convert(content));
        } while (content.length > 0);
        output.flush();
        return salt;
    }

    /** Reads one message, and returns its salt. It throws unless the whole message is genuine. */
    byte[] read(byte[] context, InputStream sealed, OutputStream plain) throws IOException {
        var input = new DataInputStream(sealed);
        var salt = input.readNBytes(SALT_BYTES);
        var frames = new Frames(Cipher.DECRYPT_MODE, deriveKey(context, salt));
        byte[] content;
        do {
            content = frames.convert(input.readNBytes(Math.min(input.readUnsignedShort(), FRAME_BYTES) + TAG_BYTES));
            plain.write(content);
        } while (content.length > 0);
        return salt;
    }

    private SecretKey deriveKey(byte[] context, byte[] salt) {
        var hex = HexFormat.of();
        return new SecretKeySpec(keys.derive("feed " + hex.formatHex(context) + " " + hex.formatHex(salt)), "ChaCha20");
    }

    private static final class Frames {
        private final int mode;
        private final SecretKey key;
        private long number;

        Frames(int mode, SecretKey key) {
            this.mode = mode;
            this.key = key;
        }

        byte[] convert(byte[] frame) throws IOException {
            try {
                var cipher = Cipher.getInstance("ChaCha20-Poly1305"); // Without the optimizing compiler, AES-GCM is five times slower.
                cipher.init(mode, key, new IvParameterSpec(ByteBuffer.allocate(12).putLong(number++).array()));
                return cipher.doFinal(frame);
            } catch (GeneralSecurityException | ProviderException _) {
                throw new IOException("a message is damaged, or its sender has another AETHER_CLUSTER_SECRET");
            }
        }
    }
}
