package features.intercepted;

import org.pragmatica.aether.slice.MethodInterceptor;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Needs an interceptor, as retries and caches do.
@Slice public interface Intercepted {
    @ResourceQualifier(type = MethodInterceptor.class, config = "retry") @interface Retried {}

    record Text(String text) {}

    @Retried Promise<Text> run(Text request);

    static Intercepted intercepted() {
        return Promise::success;
    }
}
