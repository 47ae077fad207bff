package shop.store;

import org.pragmatica.aether.resource.db.Sql;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.Subscriber;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

/// Inserts a row for each call, and for each event, with the versions of both slices. The S3 client only computes a URL, and sends no request.
@Slice public interface Store {
    @ResourceQualifier(type = Subscriber.class, config = "orders") @interface Events {}

    record Row(String number, String document, String version) {}

    record Saved(String invoice) {}

    record Placed(String number, String version) {}

    Promise<Saved> save(Row request);

    @Events Promise<Unit> note(Placed event);

    static Store store(@Sql SqlConnector database) {
        var s3 = S3Client.builder()
                         .region(Region.EU_WEST_1)
                         .credentialsProvider(AnonymousCredentialsProvider.create())
                         .httpClient(UrlConnectionHttpClient.create())
                         .build();
        var invoices = s3.utilities().getUrl(url -> url.bucket("invoices").key("@VERSION@/"));
        return new Store() {
            public Promise<Saved> save(Row request) {
                return database.update("INSERT INTO orders VALUES ($1, $2, '@VERSION@', $3)",
                                       request.number(), request.version(), request.document())
                               .map(_ -> new Saved(invoices + request.number()));
            }

            public Promise<Unit> note(Placed event) {
                return database.update("INSERT INTO events VALUES ($1, $2, '@VERSION@')", event.number(), event.version())
                               .mapToUnit();
            }
        };
    }
}
