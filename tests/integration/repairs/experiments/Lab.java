import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Instant;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/** Runs the experiment that its argument names, and prints the figures that it returns. */
final class Lab {
    public static void main(String[] arguments) {
        try {
            var experiment = (Callable<?>) Class.forName(arguments[0]).getDeclaredConstructor().newInstance();
            ((Map<?, ?>) experiment.call()).forEach((name, value) -> System.out.println("RESULT " + name + " " + value));
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0); // Aether's threads would keep the JVM alive.
    }

    static boolean waitFor(int seconds, BooleanSupplier condition) throws InterruptedException {
        Instant deadline = Instant.now().plusSeconds(seconds);
        while (!condition.getAsBoolean()) {
            if (Instant.now().isAfter(deadline)) {
                return false;
            }
            Thread.sleep(10);
        }
        return true;
    }

    static void run(String command) throws Exception {
        if (new ProcessBuilder(command.split(" ")).inheritIO().start().waitFor() != 0) {
            throw new IllegalStateException(command + " has failed");
        }
    }

    /** An object with these methods and the interface's default methods. Any other method throws. */
    static <T> T fake(Class<T> type, Map<String, Function<Object[], Object>> methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) ->
            methods.containsKey(method.getName())
                ? methods.get(method.getName()).apply(arguments)
                : InvocationHandler.invokeDefault(self, method, arguments)));
    }
}
