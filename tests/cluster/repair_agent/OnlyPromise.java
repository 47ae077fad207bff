package repairs;

import java.lang.instrument.Instrumentation;

/** An agent with one repair. It first loads the class that its argument names, as an earlier agent might. */
public final class OnlyPromise {
    public static void premain(String loadedClass, Instrumentation jvm) throws ClassNotFoundException {
        Class.forName(loadedClass);
        try {
            Installer.install(jvm, "promise"::equals);
        } catch (IllegalStateException error) {
            System.out.println(error.getMessage());
        }
    }
}
