package repairs.overload;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/** Checks whether this process lacks CPU time. Utilization would not show that, as a container may get less than its limit. */
public final class Cpu {
    private static final File THREADS = new File("/proc/self/task");
    /** The state follows the thread's id and its name of at most 15 bytes: see proc_pid_stat(5). */
    private static final int START_OF_STAT = 32;

    /** Whether more threads are runnable than there are processors, not counting the caller. Always false outside Linux. */
    public static boolean isBusy() {
        File[] threads = THREADS.listFiles();
        if (threads == null) {
            // On Linux, a flood of connections has used up the file descriptors.
            return THREADS.exists();
        }
        int missing = Runtime.getRuntime().availableProcessors() + 3;
        for (int i = 0; i < threads.length && missing > 0; i++) {
            missing -= isRunnable(threads[i]) ? 1 : 0;
        }
        return missing == 0;
    }

    private static boolean isRunnable(File thread) {
        try (var stat = new FileInputStream(new File(thread, "stat"))) {
            return new String(stat.readNBytes(START_OF_STAT), StandardCharsets.ISO_8859_1).contains(") R ");
        } catch (IOException _) {
            // The thread has ended.
            return false;
        }
    }
}
