package repairs.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.invoke.SliceInvokerError.RemoteInvocationError;
import org.pragmatica.http.routing.HttpError;
import org.pragmatica.http.routing.HttpStatus;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Result;
import repairs.Loaders;

/**
 * Finds the status of an error that comes from a called slice. Aether's build applies `[errors]` only to the types in
 * the package of the route's slice, and only an error's message reaches another node.
 */
public final class SliceErrors {
    private static final int UNMAPPED = 500;
    /** The format `<TYPE STATUS> MESSAGE` of an error between nodes. A node without this repair treats it all as the message. */
    private static final Pattern LABELED = Pattern.compile("(?s)<([^<> ]*) (\\d{3})> (.*)");

    /**
     * The properties of an error that `[errors]` needs.
     *
     * @param type the simple class name; empty for Aether's own types, such as a database error, which no pattern may expose
     * @param status the HTTP status that the failed slice itself would respond with
     */
    private record Described(String type, int status, String message) implements Cause {}

    private record Rule(int status, Pattern type) {}

    /** The rules of each generated router. `app deploy` adds them to the slice's JAR: see applications/error_patterns.py. */
    private static final ClassValue<List<Rule>> RULES = new ClassValue<>() {
        @Override
        protected List<Rule> computeValue(Class<?> router) {
            String name = router.getName().replace('.', '/') + ".errors";
            try (InputStream file = Loaders.readUncached(router.getClassLoader(), name)) {
                String text = file == null ? "" : new String(file.readAllBytes(), UTF_8);
                return text.lines().map(line -> new Rule(Integer.parseInt(line, 0, 3, 10), Pattern.compile(line.substring(4)))).toList();
            } catch (IOException error) {
                SliceRouter.log.error("Cannot read " + name, error);
                return List.of();
            }
        }
    };

    /** Chooses the status from the `[errors]` table of the route's slice, or else from the table of the slice that has failed. */
    static HttpError map(ErrorMapper mapper, Cause cause) {
        HttpError generated = mapper.map(cause);
        if (generated.status().code() != UNMAPPED) {
            return generated;
        }
        Described error = describe(cause);
        int status = match(mapper, error.type(), error.status());
        return status == UNMAPPED ? generated : HttpStatus.httpStatus(status).with(error.message());
    }

    /** Returns the text to send for a failed call. A message that resembles a label gets a label, so it cannot fake a status. */
    public static String label(Cause cause) {
        Described error = describe(cause);
        String message = String.valueOf(cause.message());
        boolean isPlain = error.type().isEmpty() && error.status() == UNMAPPED && !LABELED.matcher(message).matches();
        return isPlain ? message : "<" + error.type() + " " + error.status() + "> " + error.message();
    }

    public static Result<?> receive(RemoteInvocationError error) {
        Matcher text = LABELED.matcher(error.errorMessage());
        return Result.failure(text.matches() ? new Described(text.group(1), Integer.parseInt(text.group(2)), text.group(3)) : error);
    }

    private static Described describe(Cause cause) {
        if (cause instanceof Described known) {
            return known;
        }
        if (cause instanceof HttpError error) {
            return new Described("", error.status().code(), error.source().or(error).message());
        }
        Class<?> type = cause instanceof Enum<?> constant ? constant.getDeclaringClass() : cause.getClass();
        if (type.getClassLoader() == Cause.class.getClassLoader() || type.isSynthetic()) {
            return new Described("", UNMAPPED, cause.message());
        }
        ErrorMapper own = LocalRoutes.findErrorMapper(type.getClassLoader());
        int status = own == null ? UNMAPPED : match(own, type.getSimpleName(), own.map(cause).status().code());
        return new Described(type.getSimpleName(), status, cause.message());
    }

    /** Returns the status of the first matching rule. A generated mapper is a lambda, so its nest host is the router. */
    private static int match(ErrorMapper mapper, String type, int otherwise) {
        for (Rule rule : RULES.get(mapper.getClass().getNestHost())) {
            if (!type.isEmpty() && rule.type().matcher(type).matches()) {
                return rule.status();
            }
        }
        return otherwise;
    }
}
