package repairs.service;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.TrustManagerFactory;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;

/**
 * The TLS settings of a datasource that uses Aether's own driver.
 *
 * <p>Source: "SSL Support" in the manual of PostgreSQL's libpq.
 *
 * @param context null if the connections use no TLS
 */
record Tls(String mode, SSLContext context) {
    /** The property in which cluster/node_settings.py passes the datasource's setting `ca_certificates`. */
    static final String CA = "ca_certificates";
    private static final Set<String> MODES = Set.of("disable", "allow", "prefer", "require", "verify-ca", "verify-full");

    /** Reads and validates the settings. The errors list the valid values, because synthesis cannot check a URL from a secret. */
    static Tls read(DatabaseConnectorConfig config) throws IOException, GeneralSecurityException {
        Map<String, String> parameters = readParameters(config.asyncUrl().or(""));
        String ca = config.properties().get(CA);
        String file = parameters.remove("sslrootcert");
        String mode = parameters.remove("sslmode");
        if (!parameters.isEmpty()) {
            throw new IllegalArgumentException("async_url takes only sslmode and sslrootcert, but has " + parameters.keySet());
        }
        boolean hasTwoCas = file != null && ca != null;
        if (file != null) {
            ca = Files.readString(Path.of(file));
        }
        if (mode == null) {
            boolean isLoopback = config.effectiveHost().matches("(?i)localhost|127(\\.\\d+){3}|::1");
            mode = ca != null ? "verify-full" : isLoopback ? "disable" : "require";
        }
        if (!MODES.contains(mode)) {
            throw new IllegalArgumentException("sslmode must be verify-full, verify-ca, require or disable, but is " + mode);
        }
        if (ca != null) {
            checkUsesCa(mode, hasTwoCas);
        } else if (mode.equals("verify-ca")) {
            throw new IllegalArgumentException("sslmode=verify-ca needs " + CA);
        }
        return new Tls(mode, mode.equals("disable") ? null : createContext(mode, ca));
    }

    static void checkUsesCa(String mode, boolean hasTwoCas) {
        if (hasTwoCas) {
            throw new IllegalArgumentException("The URL has sslrootcert beside " + CA + ". Keep only one of them");
        }
        if (!mode.startsWith("verify-")) {
            throw new IllegalArgumentException("sslmode=" + mode + " ignores the CA. Use verify-full or verify-ca");
        }
    }

    static Map<String, String> readParameters(String url) {
        Map<String, String> parameters = new TreeMap<>();
        // A password before the host can contain a question mark.
        String[] parts = url.replaceFirst("//[^/]*@", "//").split("\\?", 2);
        for (String each : parts.length == 2 ? parts[1].split("&") : new String[0]) {
            String[] pair = each.split("=", 2);
            if (!each.isEmpty()) {
                parameters.put(pair[0], pair.length == 2 ? URLDecoder.decode(pair[1], UTF_8) : "");
            }
        }
        return parameters;
    }

    /** Without a CA, verify-full trusts the public CAs in the JDK's trust store. */
    private static SSLContext createContext(String mode, String ca) throws IOException, GeneralSecurityException {
        TrustManagerFactory trust = InsecureTrustManagerFactory.INSTANCE;
        if (mode.startsWith("verify-")) {
            trust = TrustManagerFactory.getInstance("PKIX");
            trust.init(ca == null ? null : readCertificates(ca));
        }
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }

    private static KeyStore readCertificates(String pem) throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        var input = new ByteArrayInputStream(pem.getBytes(UTF_8));
        for (Certificate each : CertificateFactory.getInstance("X.509").generateCertificates(input)) {
            store.setCertificateEntry("ca-" + store.size(), each);
        }
        if (store.size() == 0) {
            throw new IllegalArgumentException(CA + " or sslrootcert has no certificate");
        }
        return store;
    }

    boolean isOptional() {
        return mode.equals("allow") || mode.equals("prefer");
    }

    SSLEngine createEngine(String host, int port) {
        SSLEngine engine = context.createSSLEngine(host, port);
        engine.setUseClientMode(true);
        if (mode.equals("verify-full")) {
            SSLParameters parameters = engine.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            engine.setSSLParameters(parameters);
        }
        return engine;
    }
}
