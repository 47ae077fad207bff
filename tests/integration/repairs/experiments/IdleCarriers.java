import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import jdk.management.VirtualThreadSchedulerMXBean;
import org.pragmatica.lang.Promise;

/** Counts the carrier threads that a burst of requests has to start after an idle period. */
final class IdleCarriers implements Callable<Map<String, Number>> {
    private static final int REQUESTS = 16;

    public Map<String, Number> call() throws Exception {
        var scheduler = ManagementFactory.getPlatformMXBean(VirtualThreadSchedulerMXBean.class);
        Thread.sleep(Duration.ofSeconds(Long.getLong("idle")));
        int kept = scheduler.getPoolSize();

        var running = new AtomicInteger();
        for (int request = 0; request < REQUESTS; request++) {
            Promise.async(() -> {
                running.incrementAndGet();
                while (running.get() < REQUESTS) {
                    Thread.onSpinWait();
                }
            });
        }
        Lab.waitFor(60, () -> running.get() == REQUESTS);
        return Map.of("kept", kept, "started", scheduler.getPoolSize() - kept, "requests", running.get());
    }
}
