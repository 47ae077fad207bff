package aetherinfra.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.regex.Pattern;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouterFactory;
import org.pragmatica.aether.invoke.SliceInvokerError.RemoteInvocationError;
import org.pragmatica.http.HttpError;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Result;

/// Finds the status of an error that comes from a called slice.
///
/// **The bug.** Aether's build applies `[errors]` only to the types in the package of the route's slice, and only an error's
/// message reaches another node. Every error of a called slice therefore gets 500.
///
/// **The repair.** The patterns of the route's slice apply to the error's type, and otherwise those of the failed slice.
final class SliceErrors implements Repair {
    @Override
    public String name() {
        return "slice-errors";
    }

    @Override
    public void prepare(Patcher patcher) {
        var invoke = "org/pragmatica/aether/invoke/";
        patcher.redirect(WebRepairs.ROUTER, "mapWithTransientFallback", "ErrorMapper.orElse", Hooks.class);
        patcher.redirect(invoke + "InvocationHandlerImpl", "handleInvocationFailure", "HttpError.clientMessage", Hooks.class);
        patcher.redirect(invoke + "SliceInvokerImpl", "handlePendingResponse", "SliceInvokerError$RemoteInvocationError.result", Hooks.class);
    }

    public static final class Hooks {
        private static final int UNMAPPED = 500;
        /// The format `<TYPE STATUS> MESSAGE` of an error between nodes.
        private static final Pattern LABELED = Pattern.compile("(?s)<([^<> ]*) (\\d{3})> (.*)");

        /// The rules of each generated router. `app deploy` adds them to the slice's JAR: see applications/error_patterns.py.
        private static final ClassValue<List<Rule>> RULES = new ClassValue<>() {
            @Override
            protected List<Rule> computeValue(Class<?> router) {
                try (var file = router.getResourceAsStream(router.getSimpleName() + ".errors")) {
                    var text = file == null ? "" : new String(file.readAllBytes(), UTF_8);
                    return text.lines().map(line -> new Rule(Integer.parseInt(line, 0, 3, 10), Pattern.compile(line.substring(4)))).toList();
                } catch (IOException error) {
                    throw new UncheckedIOException(error);
                }
            }
        };

        /// The generated mapper of the slice that has loaded an error's class.
        private static final ClassValue<Optional<ErrorMapper>> MAPPERS = new ClassValue<>() {
            @Override
            protected Optional<ErrorMapper> computeValue(Class<?> error) {
                return ServiceLoader.load(SliceRouterFactory.class, error.getClassLoader()).findFirst().flatMap(Hooks::findMapper);
            }
        };

        private Hooks() {}

        public static ErrorMapper mapWithTransientFallback(ErrorMapper own, ErrorMapper fallback) {
            return cause -> {
                if (own.map(cause).status().code() == UNMAPPED) {
                    var error = describe(cause);
                    var status = match(own, error.type(), error.status());
                    if (status != UNMAPPED) {
                        return HttpStatus.httpStatus(status).with(error.message());
                    }
                }
                return own.orElse(fallback).map(cause);
            };
        }

        /// Returns the text to send for a failed call. A message that resembles a label gets a label, so it cannot fake a status.
        public static String handleInvocationFailure(Cause cause) {
            var error = describe(cause);
            var message = String.valueOf(HttpError.clientMessage(cause));
            var isPlain = error.type().isEmpty() && error.status() == UNMAPPED && !LABELED.matcher(message).matches();
            return isPlain ? message : "<" + error.type() + " " + error.status() + "> " + error.message();
        }

        public static Result<?> handlePendingResponse(RemoteInvocationError error) {
            var text = LABELED.matcher(error.errorMessage());
            return Result.failure(text.matches() ? new Described(text.group(1), Integer.parseInt(text.group(2)), text.group(3)) : error);
        }

        private static Described describe(Cause cause) {
            if (cause instanceof Described known) {
                return known;
            }
            if (cause instanceof HttpError error) {
                return new Described("", error.status().code(), HttpError.clientMessage(cause.source().or(cause)));
            }
            Class<?> type = cause instanceof Enum<?> constant ? constant.getDeclaringClass() : cause.getClass();
            if (type.getClassLoader() == Cause.class.getClassLoader() || type.isSynthetic()) {
                return new Described("", UNMAPPED, HttpError.clientMessage(cause));
            }
            var status = MAPPERS.get(type).map(own -> match(own, type.getSimpleName(), own.map(cause).status().code()));
            return new Described(type.getSimpleName(), status.orElse(UNMAPPED), cause.message());
        }

        /// Returns the status of the first matching rule. A generated mapper is a lambda, so its nest host is the router.
        private static int match(ErrorMapper mapper, String type, int otherwise) {
            var rules = RULES.get(mapper.getClass().getNestHost()).stream();
            return rules.filter(rule -> !type.isEmpty() && rule.type().matcher(type).matches()).findFirst().map(Rule::status).orElse(otherwise);
        }

        private static Optional<ErrorMapper> findMapper(Object factory) {
            try {
                return Optional.of((ErrorMapper) factory.getClass().getMethod("errorMapper").invoke(factory));
            } catch (ReflectiveOperationException _) {
                return Optional.empty(); // The router is hand-written.
            }
        }
    }

    /// The properties of an error that `[errors]` needs.
    ///
    /// @param type the simple class name; empty for Aether's own types, such as a database error, which no pattern may expose
    /// @param status the HTTP status that the failed slice itself would respond with
    private record Described(String type, int status, String message) implements Cause {}

    private record Rule(int status, Pattern type) {}
}
