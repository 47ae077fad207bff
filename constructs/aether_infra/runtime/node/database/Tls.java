package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.sql.SQLException;
import java.util.Set;
import java.util.TreeMap;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;

/// The TLS of an `async_url`.
///
/// Sources, in PostgreSQL's manual: "SSL Support" of libpq, and "SSL Session Encryption" of the protocol.
///
/// @param context null if the connections use no TLS
record Tls(String mode, SSLContext context) {
    private static final Set<String> MODES = Set.of("disable", "allow", "prefer", "require", "verify-ca", "verify-full");
    private static final int SSL_REQUEST = 80877103;

    /// Validates the settings. The errors list the valid values, because synthesis cannot check a URL from a secret.
    ///
    /// @param certificates the datasource's CA, or null
    static Tls read(Address server, String certificates) throws IOException, GeneralSecurityException {
        var parameters = new TreeMap<>(server.parameters());
        var file = parameters.remove("sslrootcert");
        var mode = parameters.remove("sslmode");
        if (!parameters.isEmpty()) {
            throw new IllegalArgumentException("async_url takes only sslmode and sslrootcert, but has " + parameters.keySet());
        }
        var hasCa = file != null || certificates != null;
        if (mode == null) {
            mode = !hasCa && server.host().matches(Address.LOOPBACK) ? "disable" : "verify-full";
        }
        if (!MODES.contains(mode)) {
            throw new IllegalArgumentException("sslmode must be verify-full, verify-ca, require or disable, but is " + mode);
        }
        if (hasCa) {
            checkUsesCa(mode, file != null && certificates != null);
        } else if (mode.equals("verify-ca")) {
            throw new IllegalArgumentException("sslmode=verify-ca needs " + Datasource.CA);
        }
        if (file != null && !Files.isReadable(Path.of(file))) {
            throw new IllegalArgumentException("the image lacks the file of sslrootcert, " + file);
        }
        var ca = file != null ? Files.readString(Path.of(file)) : certificates;
        return new Tls(mode, mode.equals("disable") ? null : createContext(mode, ca));
    }

    static void checkUsesCa(String mode, boolean hasTwoCas) {
        if (hasTwoCas) {
            throw new IllegalArgumentException("The URL has sslrootcert beside " + Datasource.CA + ". Keep only one of them");
        }
        if (!mode.startsWith("verify-")) {
            throw new IllegalArgumentException("sslmode=" + mode + " ignores the CA. Use verify-full or verify-ca");
        }
    }

    /// Returns the socket over which the login runs.
    Socket negotiate(Socket plain, Address server) throws IOException, SQLException {
        if (context == null) {
            return plain;
        }
        plain.getOutputStream().write(ByteBuffer.allocate(8).putInt(8).putInt(SSL_REQUEST).array());
        // Only this byte is read in plain text, so any injected bytes after it fail the handshake.
        var answer = plain.getInputStream().read();
        if (answer == 'S') {
            return shakeHands(plain, server);
        }
        if (answer != 'N') {
            throw new IOException("the response to the request for TLS is not PostgreSQL's");
        }
        if (mode.equals("allow") || mode.equals("prefer")) {
            return plain;
        }
        throw Login.reject("the server does not offer TLS. Enable it there, or put sslmode=disable into the URL to connect in plain text");
    }

    private Socket shakeHands(Socket plain, Address server) throws IOException, SQLException {
        var socket = (SSLSocket) context.getSocketFactory().createSocket(plain, server.host(), server.port(), true);
        if (mode.equals("verify-full")) {
            var parameters = socket.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            socket.setSSLParameters(parameters);
        }
        try {
            socket.startHandshake();
        } catch (SSLHandshakeException error) {
            if (error.getCause() instanceof CertificateException) {
                throw Login.reject("TLS with sslmode=" + mode + " failed: " + error.getMessage()
                        + ". Check the host name, and set " + Datasource.CA + " to the server's CA");
            }
            throw error;
        }
        return socket;
    }

    /// Without a CA, verify-full trusts the public CAs in the JDK's trust store.
    private static SSLContext createContext(String mode, String ca) throws IOException, GeneralSecurityException {
        var trust = mode.startsWith("verify-") ? verifyAgainst(ca) : InsecureTrustManagerFactory.INSTANCE;
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }

    private static TrustManagerFactory verifyAgainst(String ca) throws IOException, GeneralSecurityException {
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(ca == null ? null : readCertificates(ca));
        return trust;
    }

    private static KeyStore readCertificates(String pem) throws IOException, GeneralSecurityException {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        var input = new ByteArrayInputStream(pem.getBytes(UTF_8));
        for (var each : CertificateFactory.getInstance("X.509").generateCertificates(input)) {
            store.setCertificateEntry("ca-" + store.size(), each);
        }
        if (store.size() == 0) {
            throw new IllegalArgumentException(Datasource.CA + " or sslrootcert has no certificate");
        }
        return store;
    }
}
