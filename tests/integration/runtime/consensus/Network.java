import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.pragmatica.consensus.ProtocolMessage;
import org.pragmatica.messaging.StreamType;

/// Delivers one message at a time. As on Aether's QUIC connections, only the messages of one stream keep their order.
final class Network {
    record Stream(String from, String to, StreamType type) {}

    final Map<String, Node> nodes = new TreeMap<>();

    private final Map<Stream, Queue<ProtocolMessage>> streams = new TreeMap<>(Comparator.comparing(Stream::toString));
    private final Random random;

    Network(Random random) {
        this.random = random;
    }

    Node add(String name, List<String> voters) {
        var node = new Node(name, voters, this);
        nodes.put(name, node);
        return node;
    }

    synchronized void send(String from, String to, ProtocolMessage message) {
        if (nodes.containsKey(from) && nodes.containsKey(to)) {
            streams.computeIfAbsent(new Stream(from, to, message.streamType()), _ -> new ArrayDeque<>()).add(message);
        }
    }

    /// The node's messages in flight are lost too.
    synchronized void kill(Node node) {
        nodes.remove(node.name);
        streams.keySet().removeIf(stream -> stream.from.equals(node.name) || stream.to.equals(node.name));
        node.engine.stop();
    }

    /// Returns false if messages are still in flight after that many deliveries.
    boolean run(int limit) {
        return run(limit, (_, _) -> false);
    }

    /// Loses the next message of a random stream, as Aether does when a connection stays congested.
    synchronized void loseMessage() {
        var busy = streams.values().stream().filter(messages -> !messages.isEmpty()).toList();
        if (!busy.isEmpty()) {
            busy.get(random.nextInt(busy.size())).remove();
        }
    }

    /// A stream waits while its next message is delayed.
    boolean run(int limit, BiPredicate<Stream, ProtocolMessage> isDelayed) {
        for (var count = 0; count < limit; count++) {
            var receiver = deliver(isDelayed);
            if (receiver == null) {
                return true;
            }
            receiver.awaitIdle();
        }
        return false;
    }

    private synchronized Node deliver(BiPredicate<Stream, ProtocolMessage> isDelayed) {
        var ready = streams.entrySet().stream()
                .filter(entry -> !entry.getValue().isEmpty() && !isDelayed.test(entry.getKey(), entry.getValue().peek()))
                .toList();
        if (ready.isEmpty()) {
            return null;
        }
        var next = ready.get(random.nextInt(ready.size()));
        var receiver = nodes.get(next.getKey().to);
        receiver.receive(next.getValue().remove());
        return receiver;
    }
}
