package aetherinfra.repairs;

import java.lang.invoke.VarHandle;
import java.util.HexFormat;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.pragmatica.consensus.StateMachine.Batch;
import org.pragmatica.consensus.rabia.Phase;
import org.pragmatica.consensus.rabia.RabiaEngine;

/// Gives each write its own batch id, so that equal writes on two nodes cannot stop the consensus.
///
/// **The bug.** Aether's id of a batch is the hash of its commands, and a voter merges pending batches that have the
/// same id. When a batch commits, each voter records all writes that it has merged so far as done. If two nodes submit
/// the same command at about the same time, one voter can thus count both writes as done, while the second write
/// reaches another voter just after the commit. That voter proposes it forever, and the first never accepts it again.
/// A voter always proposes its lowest id, and a commit needs equal proposals from a quorum. So while only a quorum is
/// alive, no batch with a higher id commits. The survivors of a leader submit the same command to elect the next one.
///
/// **The repair.** Batches with different ids are never merged, so all voters agree on which writes a commit includes.
/// The id starts with the log position at which the write was submitted. Voters therefore propose the oldest write
/// first, whatever their clocks say. Votes are cast and counted as before: they only compare ids.
///
/// Sources: `RabiaEngine.commitChanges` and `CommittedBatchLedger` at v1.0.0-rc4 of pragmaticalabs/pragmatica, and its
/// issues 2045 and 4333. The branch of rc6 also has one id for each write (commit 28b2488e76, 2026-12-23).
final class BatchIds implements Repair {
    static final String ENGINE = "org/pragmatica/consensus/rabia/RabiaEngine";

    private static final String PREFIX = "write-";
    private static final int DIGITS = 16;

    @Override
    public String name() {
        return "batch-ids";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after(ENGINE, "prepareBatch", Hooks.class);
    }

    /// The log position at which a batch was submitted. Empty if its node lacks this repair.
    static OptionalLong submittedAt(String id) {
        if (!id.startsWith(PREFIX)) {
            return OptionalLong.empty();
        }
        return OptionalLong.of(HexFormat.fromHexDigitsToLong(id, PREFIX.length(), PREFIX.length() + DIGITS));
    }

    public static final class Hooks {
        private static final VarHandle POSITION =
                Linker.privateField(RabiaEngine.class, "currentPhase", AtomicReference.class);

        /// Orders the writes that one node submits at the same position.
        private static final AtomicLong SEQUENCE = new AtomicLong();

        private Hooks() {}

        /// Aether sorts ids as strings, so the numbers have a fixed width. It draws a correlation id for each write.
        public static <C> Batch<C> prepareBatch(Batch<C> batch, RabiaEngine<C> engine) {
            var position = (Phase) ((AtomicReference<?>) POSITION.get(engine)).get();
            var id = PREFIX + HexFormat.of().toHexDigits(position.value())
                    + "-" + HexFormat.of().toHexDigits(SEQUENCE.incrementAndGet())
                    + "-" + batch.correlationIds().getFirst().id();
            return new Batch<>(new Batch.Id(id), batch.correlationIds(), batch.timestamp(), batch.commands());
        }
    }
}
