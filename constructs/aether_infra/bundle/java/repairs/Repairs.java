package repairs;

import java.util.List;
import java.util.function.Predicate;

/**
 * Lists what each repair changes in Aether's classes. No repair changes a message, or how votes are counted.
 *
 * <p>Classes are named by strings, because a class that has been loaded can no longer be changed.
 */
final class Repairs {
    private static final String PROMISE = "org/pragmatica/lang/PromiseImpl";
    private static final String AETHER = "org/pragmatica/aether/";
    private static final String INVOKER = AETHER + "invoke/SliceInvokerImpl";
    private static final String ENGINE = "org/pragmatica/consensus/rabia/RabiaEngine";
    private static final String DHT = "org/pragmatica/dht/";
    private static final String QUIC = "org/pragmatica/consensus/net/quic/";
    private static final String SERVER = QUIC + "QuicClusterServerInstance";
    private static final String CLIENT = QUIC + "QuicClusterClientInstance";
    private static final String SERVER_STREAM = SERVER + "$ServerStreamInitializer";
    private static final String CLIENT_STREAM = CLIENT + "$1";
    private static final String HTTP = "org/pragmatica/http/server/NettyHttpServer$";
    private static final String ROUTER = "org/pragmatica/messaging/MessageRouter$DelegateRouter$DelegateRouterImpl";
    private static final int MIB = 1 << 20;

    static void prepare(Predicate<String> isWanted, Patcher patcher) {
        if (isWanted.test("promise")) {
            patcher.redirect(PROMISE, "PromiseImpl.push", 5, "Promises.push");
            patcher.redirect(PROMISE + "$CompletionFold", "PromiseImpl.push", 1, "Promises.push");
        }
        if (isWanted.test("local")) {
            patcher.redirect(INVOKER, "EndpointRegistry.selectEndpoint", 2, "LocalCalls.selectEndpoint");
            patcher.redirect(INVOKER, "SliceInvokerImpl.invokeViaBridge", 3, "LocalCalls.invoke");
            patcher.redirect(AETHER + "invoke/InvocationHandlerImpl", "Map.remove", 2, "StoppedSlices.removeLater");
            patcher.redirect(AETHER + "slice/SliceStore$sliceStore", "SliceClassLoader.close", 1, "StoppedSlices.closeLater");
        }
        if (isWanted.test("state")) {
            for (String method : List.of("handlePropose", "handleVoteRound1", "handleVoteRound2", "handleDecision")) {
                patcher.redirect(ENGINE, "RabiaEngine." + method, 1, "StateGate." + method);
            }
            patcher.redirect(ENGINE, "RabiaEngine.restoreState", 2, "StateGate.restoreState");
        }
        if (isWanted.test("chunks")) {
            patcher.redirect(AETHER + "storage/DhtStorageTier", "DHTClient.get", 1, "Transfers.readChunk");
        }
        if (isWanted.test("cache")) {
            patcher.redirect("org/pragmatica/storage/DefaultStorageInstance", "DefaultStorageInstance.promoteToCacheTiers", 1, "StoredJars.skipCache");
        }
        if (isWanted.test("stored")) {
            patcher.redirect(AETHER + "node/AetherNode", "MemoryStorageEngine.memoryStorageEngine", 1, "StoredJars.createReplica");
            patcher.redirect(AETHER + "api/routes/MetricsRoutes", "ObservabilityRegistry.scrape", 1, "StoredJars.scrape");
        }
        if (isWanted.test("viewers")) {
            patcher.redirect(AETHER + "api/ManagementServerImpl", "ManagementServerImpl.enforceAndAuditDenial", 1, "Viewers.authorize");
        }
        if (isWanted.test("secret")) {
            patcher.redirect(QUIC + "QuicTlsProvider", "QuicSslContextBuilder.build", 2, "ClusterPort.buildContext");
            patcher.redirect(SERVER, "QuicServerCodecBuilder.sslContext", 1, "ClusterPort.useContext");
            patcher.redirect(CLIENT, "QuicClientCodecBuilder.sslContext", 1, "ClusterPort.useContext");
        }
        if (isWanted.test("links")) {
            patcher.redirect(AETHER + "repository/BuiltinRepository", "Path.toUri", 1, "JarLinks.share");
        }
        if (isWanted.test("loaders")) {
            patcher.redirect(AETHER + "slice/dependency/DependencyFile", "ClassLoader.getResourceAsStream", 1, "Loaders.readUncached");
        }
        if (isWanted.test("buffers")) {
            patcher.redirect(SERVER, "Bootstrap.handler", 1, "Transfers.configureSocket");
            patcher.redirect(CLIENT, "Bootstrap.handler", 1, "Transfers.configureSocket");
        }
        if (isWanted.test("window")) {
            patcher.redirect(SERVER, "QuicServerCodecBuilder.build", 1, "Transfers.buildCodec");
            patcher.redirect(CLIENT, "QuicClientCodecBuilder.build", 1, "Transfers.buildCodec");
        }
        if (isWanted.test("queue")) {
            patcher.redirect(QUIC + "QuicClusterNetwork", "QuicStreamChannel.isWritable", 2, "Transfers.acceptsMessage");
            patcher.redirect(DHT + "DHTRebalancer", "DHTConfig.isFullReplication", 1, "Transfers.skipsRebalancing");
            patcher.useSubclass(SERVER_STREAM, "StallTimeout");
            patcher.useSubclass(CLIENT_STREAM, "StallTimeout");
            // All chunks of a JAR are sent at once, so this timeout in seconds limits the whole transfer.
            patcher.replaceConstant(DHT + "DHTConfig", 10L, 60L);
        }
        // A message above this limit, such as a large state, closes the connection.
        if (isWanted.test("frames")) {
            patcher.replaceConstant(SERVER_STREAM, MIB, 32 * MIB);
            patcher.replaceConstant(CLIENT_STREAM, MIB, 32 * MIB);
        }
        if (isWanted.test("drain")) {
            patcher.redirect(HTTP + "HttpServerInitializer", "SocketChannel.pipeline", 1, "Drain.open");
            patcher.redirect(HTTP + "HttpRequestHandler", "BiConsumer.accept", 1, "Drain.receive");
            patcher.redirect(HTTP + "NettyResponseWriter", "ChannelHandlerContext.writeAndFlush", 1, "Drain.respond");
            patcher.redirect(AETHER + "Main", "AetherNode.stop", 1, "Drain.stop");
        }
        if (isWanted.test("migrations")) {
            final String service = "SchemaOrchestratorServiceInstance";
            patcher.redirect(AETHER + "deployment/schema/" + service, service + ".executeMigrationFlow", 1, "Migrations.runOnce");
        }
        if (isWanted.test("forward")) {
            patcher.redirect(AETHER + "node/AetherNode$1aetherNode", "MessageRouter$DelegateRouter.quiesce", 1, "Forwarding.quiesce");
            patcher.redirect(ROUTER, "MessageRouter.route", 1, "Forwarding.route");
        }
        if (isWanted.test("probes")) {
            patcher.redirect("org/pragmatica/swim/NettySwimTransport", "NettySwimTransport.resolveAndSend", 1, "Probes.send");
        }
        if (isWanted.test("writes")) {
            patcher.redirect("org/pragmatica/consensus/rabia/Batch", "Batch.computeContentHash", 1, "Writes.digest");
            patcher.redirect(ENGINE, "ConcurrentNavigableMap.put", 2, "Writes.addPending");
        }
        if (isWanted.test("rounds")) {
            patcher.redirect(ENGINE, "Map.get", 1, "Rounds.resume");
            patcher.redirect(ENGINE, "RabiaEngine.advancePhase", 2, "Rounds.advancePhase");
        }
        if (isWanted.test("targets")) {
            final String leader = "ClusterDeploymentManager$ClusterDeploymentState$Active";
            patcher.redirect(AETHER + "deployment/cluster/" + leader, leader + ".handleSliceTargetChange", 1, "Targets.change");
        }
        if (isWanted.test("versions")) {
            final String manager = AETHER + "deployment/cluster/ClusterDeploymentManager$";
            final String state = "ClusterDeploymentManager$ClusterDeploymentState";
            final String leader = manager + "ClusterDeploymentState$Active";
            patcher.redirect(leader, state + "$Active.handleAppBlueprintChange", 1, "Versions.apply");
            patcher.redirect(leader, "BlueprintId.equals", 1, "Versions.mayShare");
            patcher.redirect(leader, state + "$Active.handleAppBlueprintRemoval", 1, "Versions.delete");
            patcher.redirect(leader, state + "$Active.rollbackBlueprintForArtifact", 1, "Versions.rollBack");
            patcher.redirect(leader, state + "$Active.cleanupOrphanedSliceEntries", 2, "Versions.removeOrphans");
            patcher.redirect(manager + "1clusterDeploymentManager", state + ".onSliceTargetRemove", 1, "Versions.removeTarget");
        }
        if (isWanted.test("routes")) {
            final String registry = "HttpRouteRegistry$1httpRouteRegistry";
            patcher.redirect(AETHER + "http/" + registry, "KVStoreNotification$ValuePut.cause", 2, "RemoteRoutes.publish");
            patcher.redirect(AETHER + "http/" + registry, "KVStoreNotification$ValueRemove.cause", 1, "RemoteRoutes.unpublish");
            patcher.redirect(AETHER + "http/" + registry, registry + ".removeNodeFromAllRoutes", 1, "RemoteRoutes.removeNode");
            patcher.redirect(AETHER + "http/AppHttpServerImpl", "HttpRouteRegistry.allRoutes", 1, "RemoteRoutes.list");
            patcher.redirect(AETHER + "http/HttpRoutePublisherImpl", "HttpRoutePublisherImpl.unpublishRoutesFromCluster", 1, "RemoteRoutes.stopServing");
        }
        if (isWanted.test("started")) {
            final String node = "NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState";
            final String leader = "ClusterDeploymentManager$ClusterDeploymentState$Active";
            patcher.redirect(AETHER + "deployment/node/" + node, node + ".processStateTransition", 1, "StartedInstances.observe");
            patcher.redirect(AETHER + "deployment/cluster/" + leader, leader + ".executeStuckRemediation", 1, "StartedInstances.reset");
        }
        if (isWanted.test("activations")) {
            final String node = "NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState";
            patcher.redirect(AETHER + "deployment/node/" + node, node + ".handleSliceNotFoundForActivation", 1, "Activations.unloadAgain");
        }
        if (isWanted.test("autoscaler")) {
            final String loop = "ControlLoop$1controlLoop";
            patcher.redirect(AETHER + "controller/" + loop, loop + ".startEvaluation", 1, "Autoscaler.skipEvaluations");
            patcher.redirect(AETHER + "controller/" + loop, loop + ".persistCooldown", 2, "Autoscaler.skipCooldown");
        }
        if (isWanted.test("traces")) {
            patcher.redirect(AETHER + "invoke/ObservabilityInterceptorImpl", "Logger.info", 1, "Traces.logSuccess");
        }
    }
}
