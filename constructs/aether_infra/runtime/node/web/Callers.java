package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.aether.http.handler.security.SecurityContextHolder;
import org.pragmatica.http.routing.Handler;
import org.pragmatica.http.routing.RequestContext;

/// Lets a handler read its caller. Aether runs it on another thread, where `SecurityContextHolder` is empty.
final class Callers implements Repair {
    @Override
    public String name() {
        return "callers";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replaceArgument(WebRepairs.PUBLISHER, "recordedHandle", 0, Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static <T> Handler<T> recordedHandle(
                HttpRoutePublisherImpl publisher, Handler<T> handler, RequestContext request, Artifact slice, String method) {
            var caller = SecurityContextHolder.scopedValue();
            if (!caller.isBound()) {
                return handler;
            }
            var bindings = ScopedValue.where(caller, caller.get());
            return context -> bindings.call(() -> handler.handle(context));
        }
    }
}
