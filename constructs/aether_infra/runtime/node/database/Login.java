package aetherinfra.database;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.sql.SQLException;
import java.util.TimeZone;
import java.util.UUID;
import org.pragmatica.postgres.message.frontend.PasswordMessage;
import org.pragmatica.postgres.message.frontend.SASLResponse;

/// Starts a session on a new connection. Aether's driver computes the responses to the server's challenges.
///
/// Source: "Start-up" and "SASL Authentication" in the chapter on the protocol in PostgreSQL's manual.
final class Login {
    private static final int PROTOCOL_VERSION = 3 << 16;
    private static final int OK = 0;
    private static final int CLEARTEXT = 3;
    private static final int MD5 = 5;
    private static final int SASL = 10;
    private static final int SASL_CONTINUE = 11;
    private static final int SASL_FINAL = 12;
    private static final String NO_CHANNEL_BINDING = "n,,";

    private Login() {}

    /// An error that another attempt would not fix. Its SQLSTATE is that of a rejected login.
    static SQLException reject(String reason) {
        return new SQLException(reason, "28000");
    }

    /// The settings are those that JDBC also sends. They determine the format and the zone of dates and times.
    static void run(Wire wire, String username, String password, String database) throws IOException, SQLException {
        var zone = TimeZone.getDefault().getID();
        // PostgreSQL follows POSIX, where an offset from GMT has the opposite sign.
        zone = zone.startsWith("GMT+") ? zone.replace('+', '-') : zone.replace("GMT-", "GMT+");
        wire.send("", PROTOCOL_VERSION, "user", username, "database", database,
                "client_encoding", "UTF8", "DateStyle", "ISO", "TimeZone", zone, "");
        var nonce = UUID.randomUUID().toString();
        for (Wire.Message message; (message = wire.receive()).type() != 'Z'; ) {
            switch (message.type()) {
                case 'E' -> throw message.readError();
                case 'K' -> wire.cancelKey = message.body().array();
                case 'R' -> authenticate(wire, message, username, password, nonce);
                default -> {}
            }
        }
    }

    private static void authenticate(Wire wire, Wire.Message request, String username, String password, String nonce)
            throws IOException, SQLException {
        var method = request.body().getInt();
        var challenge = request.readBytes(request.body().remaining());
        if (method != OK && password.isEmpty()) {
            throw reject("the server asks for a password, but the datasource has none");
        }
        var first = "n=,r=" + nonce;
        switch (method) {
            case OK, SASL_FINAL -> {}
            case CLEARTEXT -> wire.send("p", password);
            case MD5 -> wire.send("p", PasswordMessage.passwordMessage(username, password, challenge, UTF_8).passwordHash(), "");
            case SASL -> {
                var opening = (NO_CHANNEL_BINDING + first).getBytes(UTF_8);
                wire.send("p", "SCRAM-SHA-256", opening.length, opening);
            }
            case SASL_CONTINUE -> {
                var response = SASLResponse.of(password, new String(challenge, UTF_8), nonce, NO_CHANNEL_BINDING, first, null);
                wire.send("p", response.clientFinalMessage("HmacSHA256", "SHA-256").getBytes(UTF_8));
            }
            default -> throw reject("the server asks for an authentication method that only jdbc_url supports");
        }
    }
}
