package aetherinfra.migrations;

import module java.base;
import org.pragmatica.aether.deployment.schema.ParsedMigration;

/// Finds a datasource's history table among all in its database. Aether creates one in the first schema of the search_path.
///
/// A script can change a user's default search_path, so a comment on the table names the user whose history it is. A
/// client that sets the path, as with currentSchema, selects a schema on purpose, so only the tables on that path count.
final class Histories {
    /// Why a history table may belong to this connection.
    private enum Tie {
        /// The table is in the first schema of the path. Its owner may be an earlier user of the datasource.
        FIRST,
        /// The table's comment names this user's default path.
        MARKED,
        /// The table is in a later schema of the path, and the user owns it.
        ON_PATH,
        /// The user owns the table, and the user's default path was changed, perhaps before the table got its comment.
        OFF_PATH,
    }

    private record Candidate(History history, Tie tie, String markStatement) {}

    /// Lists the history tables. A superuser counts only as the owner of its own tables. A comment that a user wrote is kept.
    private static final String LIST = """
        WITH client AS (
            SELECT is_default, source <> 'default' AS is_changed, prefix, prefix || CASE WHEN is_default
                THEN 'the default search_path of ' || session_user ELSE 'a search_path that the client sets' END AS mark
            FROM pg_catalog.pg_settings, LATERAL (
                SELECT source NOT IN ('client', 'session') AS is_default, 'Migration history for '::text AS prefix) facts
            WHERE name = 'search_path'
        ), tables AS (
            SELECT c.oid, format('%I.%I', nspname, relname) AS name, obj_description(c.oid, 'pg_class') AS note,
                array_position(current_schemas(false), nspname) AS place,
                relkind = 'r' AND (pg_get_userbyid(relowner) = current_user
                    OR pg_has_role(relowner, 'USAGE') AND NOT current_setting('is_superuser')::boolean) AS is_owned
            FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
            WHERE relname = 'aether_schema_history' AND relpersistence <> 't'
                AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
        )
        SELECT oid::text, name,
            CASE WHEN place = 1 THEN 'FIRST'
                WHEN NOT is_owned THEN ''
                WHEN is_default AND note = mark THEN 'MARKED'
                WHEN place > 1 THEN 'ON_PATH'
                WHEN is_default AND is_changed AND coalesce(strpos(note, prefix), 0) <> 1 THEN 'OFF_PATH'
                ELSE '' END AS tie,
            CASE WHEN is_owned AND (note IS NULL OR is_default AND note <> mark AND strpos(note, prefix) = 1)
                THEN format('COMMENT ON TABLE %s IS %L', name, mark) ELSE '' END AS mark
        FROM tables, client ORDER BY place, name""";

    private final List<History> own;

    private Histories(List<History> own) {
        this.own = own;
    }

    /// Finds the datasource's histories. If there is exactly one, it also gets the comment that names its user.
    static Histories find(Session session, List<ParsedMigration> scripts) {
        List<Candidate> candidates = new ArrayList<>();
        for (List<String> row : session.query(LIST, "oid", "name", "tie", "mark")) {
            if (!row.get(2).isEmpty()) {
                candidates.add(new Candidate(History.read(session, row.get(0), row.get(1)), Tie.valueOf(row.get(2)), row.get(3)));
            }
        }
        List<Candidate> own = choose(candidates, scripts);
        if (own.size() == 1 && !own.getFirst().markStatement.isEmpty()) {
            session.run(own.getFirst().markStatement);
        }
        return new Histories(own.stream().map(Candidate::history).toList());
    }

    /// Selects the histories that list these scripts, because several applications can share a user and a part of their path.
    private static List<Candidate> choose(List<Candidate> all, List<ParsedMigration> scripts) {
        Predicate<Candidate> listsAny = each -> scripts.stream().anyMatch(each.history::lists);
        Predicate<Candidate> contradicts = each -> scripts.stream().anyMatch(each.history::contradicts);
        Predicate<Candidate> isUnused = each -> each.tie != Tie.OFF_PATH && each.history.rows().isEmpty();
        List<Candidate> near = filter(all, each -> each.tie != Tie.OFF_PATH);
        for (List<Candidate> reach : List.of(near, all)) {
            // The second predicate matches the history of an edited script, which must fail instead of starting a new history.
            for (Predicate<Candidate> fits : List.of(listsAny.and(contradicts.negate()), listsAny)) {
                if (reach.stream().anyMatch(fits)) {
                    return filter(reach, fits.or(isUnused));
                }
            }
        }
        return near.stream().filter(each -> each.tie != Tie.ON_PATH || !contradicts.test(each)).limit(1).toList();
    }

    private static List<Candidate> filter(List<Candidate> candidates, Predicate<Candidate> isWanted) {
        return candidates.stream().filter(isWanted).toList();
    }

    /// Returns the scripts that have not run. Throws if a script conflicts with a history, or if histories need merging.
    List<ParsedMigration> listPending(List<ParsedMigration> scripts) {
        Map<String, History.Row> taken = new HashMap<>();
        own.reversed().forEach(each -> taken.putAll(each.rows()));
        List<ParsedMigration> pending = new ArrayList<>();
        for (ParsedMigration script : scripts) {
            History.Row other = taken.putIfAbsent(History.keyOf(script), History.Row.of(script));
            if (other == null) {
                pending.add(script);
            } else if (!other.isComplete()) {
                throw new MigrationError(other.script() + " has run only in part, on a node without the repairs. Complete its changes, and"
                    + " set its status in aether_schema_history to SUCCESS. Or revert them, and delete its row");
            } else if (!other.matches(script) && own.stream().noneMatch(each -> each.lists(script))) {
                throw new MigrationError(script.entry().filename() + " differs from the script " + other.script()
                    + " that has its place in aether_schema_history. Restore a script that has run, and put changes into a new V script");
            }
        }
        if (own.size() > 1 && !pending.isEmpty()) {
            throw new MigrationError(explainMerge());
        }
        return pending;
    }

    /// Returns the history table for the next record, and creates the table if there is none.
    History open(Session session, List<ParsedMigration> scripts) {
        if (!own.isEmpty()) {
            return own.getFirst();
        }
        session.run(History.CREATE);
        List<History> created = find(session, scripts).own;
        if (created.isEmpty()) {
            throw new MigrationError("the user may not read the table aether_schema_history in the first schema of its search_path");
        }
        return created.getFirst();
    }

    private String explainMerge() {
        var sql = new StringBuilder("BEGIN;");
        for (History other : own.subList(1, own.size())) {
            sql.append(" INSERT INTO %s (%s) SELECT %2$s FROM %s ON CONFLICT DO NOTHING; DROP TABLE %3$s;"
                .formatted(own.getFirst().name(), History.COLUMNS, other.name()));
        }
        return "the datasource has more than one history: " + String.join(", ", own.stream().map(History::name).toList())
            + ". Scripts that are listed twice have run twice, so check their data. If a history belongs to another application,"
            + " remove its schema from the search_path. Otherwise merge them, and repeat the release: " + sql + " COMMIT;";
    }
}
