package aetherinfra.database;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Splits PostgreSQL's SQL into tokens to find the placeholders. Aether replaces every "?", even in a string or a comment.
///
/// Source: "Lexical Structure" in PostgreSQL's manual, with the default standard_conforming_strings = on.
public final class Sql {
    /// An unterminated quote is a token of its own, so it reaches the server, which reports the error.
    private static final Pattern TOKEN = Pattern.compile(
        "(?s)--[^\\r\\n]*|/\\*"
            + "|[eE]'(?:[^'\\\\]++|\\\\.|'')*+'|'[^']*'|\"[^\"]*\""
            + "|(\\$(?!\\d)[\\w\\P{ASCII}]*\\$).*?\\1"
            + "|[\\w\\P{ASCII}][$\\w\\P{ASCII}]*"
            + "|\\?\\?|.");
    private static final Pattern COMMENT_MARK = Pattern.compile("/\\*|\\*/");

    private Sql() {}

    /// Replaces each "?" with $1, $2 and so on. As with JDBC, "??" stands for a question mark in an operator.
    public static String numberPlaceholders(String sql) {
        var numbered = new StringBuilder();
        int count = 0;
        for (String token : scan(sql)) {
            if (token.equals("?")) {
                numbered.append('$').append(++count);
            } else {
                numbered.append(token.equals("??") ? "?" : token);
            }
        }
        return numbered.toString();
    }

    /// Returns all tokens, including white space and comments, so joining them restores the text.
    public static List<String> scan(String sql) {
        List<String> tokens = new ArrayList<>();
        Matcher token = TOKEN.matcher(sql);
        int start = 0;
        while (token.find(start)) {
            int end = sql.startsWith("/*", start) ? skipComment(sql, token.end()) : token.end();
            tokens.add(sql.substring(start, end));
            start = end;
        }
        return tokens;
    }

    /// Returns the end of a block comment, which may contain nested comments. Returns `start` if it is unterminated.
    private static int skipComment(String sql, int start) {
        Matcher mark = COMMENT_MARK.matcher(sql);
        int end = start;
        for (int depth = 1; depth > 0; end = mark.end()) {
            if (!mark.find(end)) {
                return start;
            }
            depth += mark.group().equals("/*") ? 1 : -1;
        }
        return end;
    }
}
