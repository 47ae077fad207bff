package repairs.web;

import java.lang.reflect.Field;
import java.util.function.Consumer;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.slice.SliceClassLoader;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/**
 * Fails a promise if a slice's callback throws. Aether leaves the promise unresolved, so the request never gets a response.
 *
 * <p>Consensus uses the same promises, so an exception from any callback that is not a slice's is rethrown unchanged.
 */
public final class Callbacks {
    /** How deep the search for a slice's callback goes. Promises and database connectors wrap it in a few lambdas each. */
    private static final int MAX_WRAPPERS = 8;

    public static Object map(Fn1<Object, Object> callback, Object value) throws Throwable {
        try {
            return callback.apply(value);
        } catch (Throwable error) {
            return Result.failure(claim(error, callback));
        }
    }

    public static Object fold(Fn1<Object, Object> callback, Object value) throws Throwable {
        try {
            Object next = callback.apply(value);
            return next != null ? next : Promise.failure(claim(new NullPointerException("the callback returned no promise"), callback));
        } catch (Throwable error) {
            return Promise.failure(claim(error, callback));
        }
    }

    /** Runs an observer, whose value is a result, or an asynchronous task, whose value is the promise that it must resolve. */
    public static void accept(Consumer<Object> callback, Object value) throws Throwable {
        try {
            callback.accept(value);
        } catch (Throwable error) {
            Cause cause = claim(error, callback);
            if (value instanceof Promise<?> promise) {
                promise.fail(cause);
            }
        }
    }

    /** Logs and returns the error of a slice's callback, whose promise may have no observer. Rethrows any other error. */
    private static Cause claim(Throwable error, Object callback) throws Throwable {
        if (!belongsToSlice(callback, MAX_WRAPPERS)) {
            throw error;
        }
        SliceRouter.log.error("A slice's callback has thrown", error);
        return Causes.fromThrowable(error);
    }

    /** Checks class loaders, because the JVM omits a frequent exception's stack trace, and a method reference has no frame. */
    private static boolean belongsToSlice(Object function, int depth) throws IllegalAccessException {
        Class<?> type = function.getClass();
        if (type.getClassLoader() instanceof SliceClassLoader) {
            return true;
        }
        if (depth == 0 || !type.isSynthetic()) {
            return false;
        }
        for (Field captured : type.getDeclaredFields()) {
            if (isFunction(captured.getType()) && captured.trySetAccessible()) {
                Object inner = captured.get(function);
                if (inner != null && belongsToSlice(inner, depth - 1)) {
                    return true;
                }
            }
        }
        return false;
    }

    /** The search follows only captured functions, because Aether's own callbacks can capture a slice's objects. */
    private static boolean isFunction(Class<?> type) {
        return type.isAnnotationPresent(FunctionalInterface.class) || type.getName().startsWith("org.pragmatica.lang.Functions$");
    }
}
