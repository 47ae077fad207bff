package demo;

import org.pragmatica.aether.resource.ResourceProvider;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.lang.Promise;

public interface Hello {
    record Request(String name) {}
    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        // `@Sql` asks the same provider, through code that only the SDK can generate.
        var database = ResourceProvider.instance().unwrap().provide(SqlConnector.class, "database");
        return request -> database.flatMap(connector -> connector.queryOne(
                "INSERT INTO visits (name) SELECT 'you' FROM pg_sleep(?) RETURNING name",
                row -> row.getString("name").map(Greeting::new),
                Integer.parseInt(request.name())));
    }
}
