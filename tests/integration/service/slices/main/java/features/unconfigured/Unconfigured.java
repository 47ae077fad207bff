package features.unconfigured;

import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Needs a table that the nodes lack.
@Slice public interface Unconfigured {
    @ResourceQualifier(type = SqlConnector.class, config = "database.archive") @interface Archive {}

    record Text(String text) {}

    Promise<Text> run(Text request);

    static Unconfigured unconfigured(@Archive SqlConnector database) {
        return Promise::success;
    }
}
