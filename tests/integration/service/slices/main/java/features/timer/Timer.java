package features.timer;

import org.pragmatica.aether.slice.Scheduled;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;

/// Has a scheduled task.
@Slice public interface Timer {
    @ResourceQualifier(type = Scheduled.class, config = "scheduling.timer") @interface Regularly {}

    @Regularly Promise<Unit> tick();

    static Timer timer() {
        return Promise::unitPromise;
    }
}
