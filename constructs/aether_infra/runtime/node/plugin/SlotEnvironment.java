package aetherinfra.plugin;

import aetherinfra.supervisor.Slot;
import org.pragmatica.aether.environment.CloudConfig;
import org.pragmatica.aether.environment.ComputeProvider;
import org.pragmatica.aether.environment.EnvironmentIntegration;
import org.pragmatica.aether.environment.EnvironmentIntegrationFactory;
import org.pragmatica.aether.environment.LoadBalancerProvider;
import org.pragmatica.aether.environment.SecretsProvider;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Result;

/**
 * Aether's plug-in for `[cloud] provider = "slots"`. It lets the new process of a slot take the seat of a dead voter.
 *
 * <p>This is not authentication. Aether asks only about peers whose certificate proves that they have the cluster's secret.
 */
public final class SlotEnvironment implements EnvironmentIntegrationFactory, EnvironmentIntegration {
    /** For `ServiceLoader`. */
    public SlotEnvironment() {}

    @Override
    public String providerName() {
        return "slots";
    }

    @Override
    public Result<EnvironmentIntegration> create(CloudConfig config) {
        return Result.success(this);
    }

    /** Admits any slot, because this process may be older than the slots that a resize has added. */
    @Override
    public boolean isLocalCoreAdmissionAuthorized(String nodeId) {
        return Slot.isProcessId(nodeId);
    }

    @Override
    public Option<ComputeProvider> compute() {
        return Option.none();
    }

    @Override
    public Option<SecretsProvider> secrets() {
        return Option.none();
    }

    @Override
    public Option<LoadBalancerProvider> loadBalancer() {
        return Option.none();
    }
}
