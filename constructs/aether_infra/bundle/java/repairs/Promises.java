package repairs;

import org.pragmatica.lang.PromiseImpl;

/** Runs a callback that is attached while another thread resolves the promise. Aether loses it, so a request can hang. */
public final class Promises {
    public static void push(PromiseImpl promise, PromiseImpl.Completion callback) {
        promise.push(callback);
        if (promise.isResolved()) {
            // This call takes the callbacks atomically, so no callback runs twice.
            promise.processActions();
        }
    }
}
