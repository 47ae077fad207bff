package aetherinfra.supervisor;

import module java.base;

/**
 * Runs the static methods of some classes whose names begin with `test`, and prints `CLASS.METHOD`, a tab and the outcome for
 * each. A method with a parameter gets an empty directory. `tests/runtime/test_supervisor.py` calls this class.
 */
final class Tests {
    private Tests() {}

    /** The arguments are a temporary directory and the classes' full names. */
    static void main(String[] arguments) throws ReflectiveOperationException, IOException {
        for (var name : List.of(arguments).subList(1, arguments.length)) {
            for (var method : Class.forName(name).getDeclaredMethods()) {
                if (method.getName().startsWith("test")) {
                    IO.println(name + "." + method.getName() + "\t" + run(method, Path.of(arguments[0])));
                }
            }
        }
        System.exit(0);
    }

    private static String run(Method method, Path temporary) throws ReflectiveOperationException, IOException {
        try {
            method.setAccessible(true);
            method.invoke(null, method.getParameterCount() == 0 ? new Object[0] : new Object[] {Files.createTempDirectory(temporary, "")});
            return "passed";
        } catch (InvocationTargetException error) {
            var frames = Stream.of(error.getCause().getStackTrace()).filter(frame -> frame.getClassName().startsWith("aetherinfra"));
            return (error.getCause() + " at " + frames.toList()).replace('\n', ' ');
        }
    }

    static void equal(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("expected <" + expected + ">, but got <" + actual + ">");
        }
    }

    static void check(boolean condition, Object context) {
        if (!condition) {
            throw new AssertionError(context);
        }
    }

    static <T extends Exception> T fails(Class<T> type, Callable<?> action) {
        Object result;
        try {
            result = action.call();
        } catch (Exception error) {
            return type.cast(error);
        }
        throw new AssertionError("expected " + type.getSimpleName() + ", but got <" + result + ">");
    }
}
