package features.streaming;

import org.pragmatica.aether.slice.StreamPublisher;
import org.pragmatica.aether.slice.annotation.ResourceQualifier;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Needs a stream.
@Slice public interface Streaming {
    @ResourceQualifier(type = StreamPublisher.class, config = "streams.orders") @interface Orders {}

    record Text(String text) {}

    Promise<Text> run(Text request);

    static Streaming streaming(@Orders StreamPublisher<Text> orders) {
        return Promise::success;
    }
}
