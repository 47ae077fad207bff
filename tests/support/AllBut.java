package repairs;

import java.lang.instrument.Instrumentation;
import java.util.List;

/** The agent of a control: it has all repairs but those that its argument lists, separated by commas. */
public final class AllBut {
    public static void premain(String omitted, Instrumentation jvm) {
        var names = List.of(omitted.split(","));
        Installer.install(jvm, name -> !names.contains(name));
    }
}
