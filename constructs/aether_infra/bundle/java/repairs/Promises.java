package repairs;

import org.pragmatica.lang.PromiseImpl;

/** Runs a callback that is attached while another thread resolves the promise. Aether loses it, and with it a response. */
public final class Promises {
    public static void push(PromiseImpl promise, PromiseImpl.Completion callback) {
        promise.push(callback);
        if (promise.isResolved()) {
            // This takes the callbacks atomically, so none runs twice.
            promise.processActions();
        }
    }
}
