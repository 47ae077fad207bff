package aetherinfra.migrations;

import aetherinfra.database.Sql;
import module java.base;

/// The statements of a script, in a form that both drivers send to the server unchanged.
///
/// A final COMMIT is dropped, so that the history's record is part of the transaction. Any other COMMIT stays, because a
/// script from a backup may depend on it. `app deploy` rejects it in a new script (bug_checks/script_checks.py).
///
/// @param opening the statements that set the transaction's isolation level, which must precede every query
public record Statements(List<String> opening, List<String> body) {
    /// These patterns match a statement's `outline`.
    private static final Pattern MODE = Pattern.compile("(begin|start|set( local| session)? transaction)( .*)? isolation .*");
    private static final Pattern SETTING = Pattern.compile("(begin|start|set)( .*)?");
    private static final Pattern COMMIT = Pattern.compile("(commit|end)( work| transaction)?( and( no)? chain)?");
    private static final Pattern COPY = Pattern.compile("copy .* from stdin( .*)?");

    /// @param outline the words outside of parentheses, in lower case and with single spaces
    private record Statement(String text, String outline) {
        boolean is(Pattern kind) {
            return kind.matcher(outline).matches();
        }
    }

    public static Statements parse(String script) {
        List<Statement> all = split(script);
        if (all.stream().anyMatch(each -> each.is(COPY))) {
            throw new MigrationError("COPY FROM stdin needs psql. Use INSERT");
        }
        if (!all.isEmpty() && all.getLast().is(COMMIT)) {
            all.removeLast();
        }
        List<Statement> modes = all.stream().takeWhile(each -> each.is(SETTING)).filter(each -> each.is(MODE)).toList();
        modes.forEach(all::remove);
        return new Statements(modes.stream().map(Statement::text).toList(), all.stream().map(Statement::text).toList());
    }

    private static List<Statement> split(String script) {
        List<Statement> statements = new ArrayList<>();
        var text = new StringBuilder();
        List<String> words = new ArrayList<>();
        String previous = "";
        int parentheses = 0;
        boolean isInBody = false;
        for (String token : Sql.scan(script.startsWith("\uFEFF") ? script.substring(1) : script)) {
            if (isSpace(token)) {
                if (!text.isEmpty()) {
                    // JDBC would end a comment at "/*/".
                    text.append(token.startsWith("/*") ? " " : token);
                }
                continue;
            }
            if (token.equals("(")) {
                parentheses++;
            } else if (token.equals(")")) {
                parentheses--;
            } else if (token.equalsIgnoreCase("atomic") && previous.equalsIgnoreCase("begin")) {
                isInBody = true;
            } else if (token.equalsIgnoreCase("end") && (previous.equals(";") || previous.equalsIgnoreCase("atomic"))) {
                // This END closes the body, because the END of a CASE never appears where a statement could begin.
                isInBody = false;
            }
            if (token.equals(";") && parentheses == 0 && !isInBody) {
                statements.add(new Statement(text.toString(), String.join(" ", words)));
                text.setLength(0);
                words.clear();
            } else {
                text.append(escape(token));
                if (parentheses == 0 && !token.equals(")")) {
                    words.add(token.matches("\\w+") ? token.toLowerCase(Locale.ROOT) : "_");
                }
            }
            previous = token;
        }
        statements.add(new Statement(text.toString(), String.join(" ", words)));
        statements.removeIf(each -> each.text.isEmpty());
        return statements;
    }

    /// Escapes "?", because a script has no placeholders, and rewrites \' in E'...', because JDBC misreads a mix of \' and ''.
    private static String escape(String token) {
        if (token.startsWith("E'") || token.startsWith("e'")) {
            return token.replace("\\\\", "\\134").replace("\\'", "''");
        }
        return token.equals("?") ? "??" : token;
    }

    /// Whether a token is white space or a complete comment. The token of an unterminated comment is only its opening mark.
    private static boolean isSpace(String token) {
        return token.trim().isEmpty() || token.startsWith("--") || token.endsWith("*/");
    }
}
