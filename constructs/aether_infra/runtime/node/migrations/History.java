package aetherinfra.migrations;

import module java.base;
import org.pragmatica.aether.deployment.schema.ParsedMigration;
import org.pragmatica.aether.deployment.schema.ParsedMigration.MigrationType;

/// One table aether_schema_history, in the first format of Aether's SchemaHistoryEvolution.java, which every release reads.
///
/// A node without the repairs adds a column `status`. No row gets a status from here, because 0.15.0 would ignore it.
///
/// @param name the quoted name with its schema
/// @param rows the recorded scripts, by the table's primary key
record History(String oid, String name, Map<String, Row> rows) {
    static final String COLUMNS = "version, type, description, script, checksum, applied_by, applied_at, execution_ms";
    static final String CREATE = """
        CREATE TABLE IF NOT EXISTS aether_schema_history (
            version integer NOT NULL, type varchar(16) NOT NULL DEFAULT 'VERSIONED', description varchar(256) NOT NULL,
            script varchar(512) NOT NULL, checksum bigint NOT NULL, applied_by varchar(128) NOT NULL,
            applied_at bigint NOT NULL, execution_ms integer NOT NULL, PRIMARY KEY (version, type))""";

    record Row(String script, String description, String checksum, boolean isComplete) {
        static Row of(ParsedMigration script) {
            return new Row(script.entry().filename(), script.description(), Long.toString(script.entry().checksum()), true);
        }

        /// Compares the checksums. A versioned script may be renamed, but a repeatable script must keep its description.
        boolean matches(ParsedMigration other) {
            return checksum.equals(of(other).checksum)
                && (other.type() == MigrationType.VERSIONED || description.equals(other.description()));
        }
    }

    static History read(Session session, String oid, String name) {
        Map<String, Row> rows = new HashMap<>();
        String sql = "SELECT type || ' ' || version AS key, script::text, description::text, checksum::text,"
            + " coalesce(to_jsonb(history) ->> 'status', 'SUCCESS') AS status FROM " + name + " history";
        for (List<String> row : session.query(sql, "key", "script", "description", "checksum", "status")) {
            rows.put(row.get(0), new Row(row.get(1), row.get(2), row.get(3), row.get(4).equals("SUCCESS")));
        }
        return new History(oid, name, rows);
    }

    static String keyOf(ParsedMigration script) {
        return script.type().name() + " " + script.version();
    }

    boolean lists(ParsedMigration script) {
        return rows.containsKey(keyOf(script)) && rows.get(keyOf(script)).matches(script);
    }

    /// Whether the history lists a different script with the same type and version.
    boolean contradicts(ParsedMigration script) {
        return rows.containsKey(keyOf(script)) && !lists(script);
    }

    /// Records a script that has run. The table is found by its OID, since the script may have moved it or renamed its schema.
    void record(Session session, ParsedMigration script, String nodeId, int millis) {
        var names = session.query("SELECT oid::regclass::text AS name FROM pg_catalog.pg_class WHERE oid = " + oid + "::oid", "name");
        if (names.isEmpty()) {
            throw new MigrationError("it drops " + name + ", so it cannot be recorded");
        }
        session.run(
            "INSERT INTO " + names.getFirst().getFirst() + " (" + COLUMNS + ") VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
            script.version(), script.type().name(), script.description(), script.entry().filename(), script.entry().checksum(),
            nodeId, System.currentTimeMillis(), millis);
    }
}
