package aetherinfra.web;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the application port.
public final class WebRepairs {
    static final String INITIALIZER = "org/pragmatica/http/server/NettyHttpServer$HttpServerInitializer";
    static final String PUBLISHER = "org/pragmatica/aether/http/HttpRoutePublisherImpl";
    static final String ROUTER = "org/pragmatica/aether/http/adapter/SliceRouter$1sliceRouter";
    static final String SERVER = "org/pragmatica/aether/http/AppHttpServerAdapter";
    static final String REQUEST_CONTEXT = "org/pragmatica/aether/http/adapter/impl/SliceRequestContext";

    private WebRepairs() {}

    /// The order matters twice. `Routes` inspects the router that `Responses` wraps, and the handlers of `Connections` must
    /// see a request first, which they do because they are added last.
    public static List<Repair> list() {
        return List.of(new Routes(), new Paths(), new PublicRoutes(), new Head(), new Cors(), new Tokens(), new Callers(),
                new Bodies(), new Responses(), new SliceErrors(), new NullPromises(), new Retries(), new Connections());
    }
}
