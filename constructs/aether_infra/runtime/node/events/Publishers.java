package aetherinfra.events;

import aetherinfra.releases.Applications;
import org.pragmatica.aether.invoke.SliceInvoker;
import org.pragmatica.aether.resource.ResourceFactory;
import org.pragmatica.aether.resource.TopicConfig;
import org.pragmatica.aether.resource.TopicDurability;
import org.pragmatica.aether.slice.ProvisioningContext;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// Provides the publishers of plain topics. Aether finds it as a service, and keeps its own publishers for durable topics.
public final class Publishers implements ResourceFactory<Publisher, TopicConfig> {
    @Override
    public Class<Publisher> resourceType() {
        return Publisher.class;
    }

    @Override
    public Class<TopicConfig> configType() {
        return TopicConfig.class;
    }

    @Override
    public int priority() {
        return 1;
    }

    @Override
    public boolean supports(TopicConfig topic) {
        return Publishing.isEnabled && Applications.node() != null && topic.durability() != TopicDurability.DURABLE;
    }

    @Override
    public Promise<Publisher> provision(TopicConfig topic) {
        return Promise.failure(Causes.cause("Only a slice can publish to the topic " + topic.topicName()));
    }

    @Override
    public Promise<Publisher> provision(TopicConfig topic, ProvisioningContext context) {
        var audience = new Audience(Applications.node(), context.extension(String.class).unwrap(), topic.topicName());
        return Promise.success(new Topic(audience, context.extension(SliceInvoker.class).unwrap()));
    }
}
