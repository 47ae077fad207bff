package repairs.web;

import repairs.Patcher;

/** Lists what the repairs of the application port change in Aether's classes. */
public final class WebRepairs {
    private static final String HTTP = "org/pragmatica/aether/http/";
    private static final String SERVER = HTTP + "AppHttpServerImpl";
    private static final String PUBLISHER = HTTP + "HttpRoutePublisherImpl";
    private static final String ROUTER = HTTP + "adapter/SliceRouter$1sliceRouter";
    private static final String FORWARDER = "HttpForwarder$1httpForwarder";
    private static final String VALIDATOR = HTTP + "security/JwtSecurityValidator";
    private static final String VERIFIER = HTTP + "security/JwtSignatureVerifier";
    private static final String INVOKE = "org/pragmatica/aether/invoke/";
    private static final String NETTY = "org/pragmatica/http/server/NettyHttpServer$";
    private static final String PROMISE = "org/pragmatica/lang/Promise";

    public static void prepare(Patcher patcher) {
        patcher.redirect(PUBLISHER, "HttpRoutePublisherImpl.publishViaSliceRouterFactory", 1, "web/LocalRoutes.publish");
        patcher.redirect(PUBLISHER, "Map.remove", 3, "web/LocalRoutes.unpublish");
        patcher.redirect(SERVER, "AppHttpServerImpl.handleRequestInScope", 1, "web/Requests.receive");
        patcher.redirect(SERVER, "AppHttpServerImpl.resolveEffectivePolicy", 1, "web/Requests.findPolicy");
        patcher.redirect(SERVER, "AppHttpServerImpl.dispatchToRoute", 1, "web/Requests.dispatch");
        patcher.redirect(SERVER, "AppHttpServerImpl.resolveRouteInfo", 2, "web/Requests.findMetrics");
        patcher.redirect(SERVER, "AppHttpServerImpl.dispatchForwardedRequest", 1, "web/Forwarded.receive");
        patcher.redirect(HTTP + "forward/" + FORWARDER, FORWARDER + ".forwardToNode", 1, "web/Retries.send");
        patcher.redirect(HTTP + "forward/" + FORWARDER, FORWARDER + ".handleInternalFailure", 1, "web/Retries.fail");

        patcher.redirect(HTTP + "adapter/impl/SliceRequestContext", "JsonMapper.readBytes", 1, "web/Bodies.read");
        patcher.redirect(ROUTER, "ErrorMapper.map", 1, "web/Errors.map");
        patcher.redirect(ROUTER, "SliceRouter$1sliceRouter.successToResponse", 2, "web/Errors.serialize");
        patcher.redirect(SERVER, "AppHttpServerImpl.sendProblem", 7, "web/Errors.sendProblem");
        patcher.redirect(INVOKE + "InvocationHandlerImpl", "Cause.message", 2, "web/SliceErrors.label");
        patcher.redirect(INVOKE + "SliceInvokerImpl", "SliceInvokerError$RemoteInvocationError.result", 1, "web/SliceErrors.receive");
        patcher.redirect(SERVER, "AppHttpServerImpl.sendResponse", 2, "web/Statuses.send");
        patcher.redirect(NETTY + "NettyResponseWriter", "HttpResponseStatus.valueOf", 1, "web/Statuses.toNetty");
        patcher.redirect(NETTY + "HttpServerInitializer", "NettyHttpServer$HttpServerInitializer.initChannel", 1, "web/Connections.open");

        patcher.redirect(PROMISE + "Impl$CompletionMap", "Functions$Fn1.apply", 1, "web/Callbacks.map");
        patcher.redirect(PROMISE + "Impl$CompletionFold", "Functions$Fn1.apply", 1, "web/Callbacks.fold");
        patcher.redirect(PROMISE + "Impl$CompletionOnResult", "Consumer.accept", 1, "web/Callbacks.accept");
        patcher.redirect(PROMISE, "Consumer.accept", 3, "web/Callbacks.accept");
        patcher.redirect("org/pragmatica/lang/AsyncExecutor", "ExecutorService.submit", 2, "overload/Tasks.submit");

        patcher.redirect("org/pragmatica/aether/config/ConfigLoader", "ConfigLoader.buildJwtConfig", 1, "web/Tokens.readSettings");
        patcher.redirect(SERVER, "AppHttpServerImpl.buildSecurityValidator", 1, "web/Tokens.createValidator");
        patcher.redirect(VALIDATOR, "JwtSecurityValidator.validateClaims", 1, "web/Tokens.checkClaims");
        patcher.redirect(VALIDATOR, "JwtSecurityValidator.matchAudienceClaim", 1, "web/Tokens.checkAudience");
        patcher.redirect(VALIDATOR, "JwtSecurityValidator.extractRoles", 1, "web/Tokens.readRoles");
        patcher.redirect(VERIFIER, "Signature.getInstance", 1, "web/Tokens.createVerifier");
        patcher.redirect(VERIFIER, "JwtSignatureVerifier.maybeConvertEcSignature", 1, "web/Tokens.keepSignature");
        patcher.redirect(VALIDATOR, "JwksKeyStore.findKey", 1, "web/SigningKeys.find");
        patcher.redirect(HTTP + "security/JwksKeyStore", "JwksKeyStore.fetchJwks", 1, "web/KeySets.fetch");
        patcher.redirect(HTTP + "security/JwksKeyStore", "HttpClient.send", 1, "web/SigningKeys.send");

        patcher.useSubclass("org/pragmatica/json/PragmaticaModule", "web/TypedOptions");
    }
}
