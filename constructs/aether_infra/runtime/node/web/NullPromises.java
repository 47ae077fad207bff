package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.Objects;
import org.pragmatica.lang.Functions.Fn1;

/// Fails a promise whose callback returns null instead of the next promise. Aether leaves it unresolved, so the request hangs.
final class NullPromises implements Repair {
    @Override
    public String name() {
        return "null-promises";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.redirect("org/pragmatica/lang/PromiseImpl$CompletionFold", "complete", "Functions$Fn1.apply", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        /// Aether handles this exception like one of the callback itself.
        public static Object complete(Fn1<Object, Object> callback, Object value) {
            return Objects.requireNonNull(callback.apply(value), "the callback returned no promise");
        }
    }
}
