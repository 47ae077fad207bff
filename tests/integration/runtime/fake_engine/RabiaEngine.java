package org.pragmatica.consensus.rabia;

import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.pragmatica.consensus.StateMachine.Batch;

/// Has the private members that the repairs use, with the signatures of Aether 1.0.0-rc4, and no consensus.
public class RabiaEngine<C> {
    private final AtomicReference<Phase> currentPhase = new AtomicReference<>(new Phase(0));

    private int submitted;

    /// Prints the ids of equal writes, and which of them a node accepts after a snapshot of the positions below 16.
    static void main() {
        var writer = new RabiaEngine<String>();
        var newcomer = new RabiaEngine<String>();
        newcomer.discardAmbiguousPending(new Phase(16), List.of());
        for (var position : List.of(9, 15, 16, 16, 256)) {
            writer.currentPhase.set(new Phase(position));
            var batch = writer.prepareBatch(List.of("elect"));
            System.out.println("submitted " + batch.id().id());
            newcomer.doHandleNewBatch(batch);
        }
    }

    /// Correlation ids are random. These descend, so that they cannot be what orders the writes.
    private Batch<C> prepareBatch(List<C> commands) {
        var correlation = new CorrelationId("xref-" + (9 - submitted++));
        return new Batch<>(new Batch.Id("batch-" + commands.hashCode()), List.of(correlation), 0, commands);
    }

    private void discardAmbiguousPending(Phase next, List<Batch<C>> stillPending) {}

    private void doHandleNewBatch(Batch<C> announced) {
        System.out.println("accepted " + announced.id().id());
    }
}
