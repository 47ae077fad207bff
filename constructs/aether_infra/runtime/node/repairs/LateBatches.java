package aetherinfra.repairs;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import org.pragmatica.consensus.StateMachine.Batch;
import org.pragmatica.consensus.rabia.Phase;
import org.pragmatica.consensus.rabia.RabiaEngine;

/// Keeps a node that has loaded a snapshot from queuing a write that the snapshot already contains.
///
/// **The bug.** A node announces each write to the others, which ignore the announcement if they have seen that write
/// commit. A node that joins or falls behind loads a snapshot instead, which does not list its writes. Snapshots and
/// announcements travel on different streams, so an announcement can arrive after the snapshot that contains its write.
/// The node then proposes that write forever, and the others never accept it again. The cluster spins through empty
/// log positions, and stops committing as soon as a quorum needs this node. If a quorum of nodes has queued the write,
/// it commits twice, and can overwrite a newer value.
///
/// **The repair.** A node ignores the announcement of a write that was submitted before its snapshot's position, which
/// [BatchIds] makes visible. That loses nothing: if the write is still pending, the node learns it from the snapshot
/// or from a proposal. A proposal is never stale, because Aether ignores those for earlier positions.
///
/// Sources: "Known gaps" in `CommittedBatchLedger` at v1.0.0-rc4 of pragmaticalabs/pragmatica, and its issue 2045.
/// The branch of rc6 repairs this with a new message (commit 73197810e5, 2026-11-03).
final class LateBatches implements Repair {
    @Override
    public String name() {
        return "late-batches";
    }

    @Override
    public void prepare(Patcher patcher) {
        // Aether calls this exactly when a snapshot makes it skip positions. Both methods run on the engine's thread.
        patcher.before(BatchIds.ENGINE, "discardAmbiguousPending", Hooks.class);
        patcher.guard(BatchIds.ENGINE, "doHandleNewBatch", Hooks.class);
    }

    public static final class Hooks {
        /// For each engine, the first position after its latest snapshot.
        private static final Map<RabiaEngine<?>, Long> RESUMED_AT = Collections.synchronizedMap(new WeakHashMap<>());

        private Hooks() {}

        public static void discardAmbiguousPending(RabiaEngine<?> engine, Phase next, List<?> stillPending) {
            RESUMED_AT.put(engine, next.value());
        }

        public static boolean doHandleNewBatch(RabiaEngine<?> engine, Batch<?> announced) {
            var submittedAt = BatchIds.submittedAt(announced.id().id());
            return submittedAt.isEmpty() || submittedAt.getAsLong() >= RESUMED_AT.getOrDefault(engine, 0L);
        }
    }
}
