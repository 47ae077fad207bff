package repairs;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.consensus.rabia.Batch;
import org.pragmatica.consensus.rabia.Phase;
import org.pragmatica.consensus.rabia.RabiaEngine;
import org.pragmatica.consensus.rabia.RabiaPersistence.SavedState;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.Decision;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.Propose;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.VoteRound1;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.VoteRound2;

/**
 * Holds back proposals, votes and decisions until the node has copied the cluster's state.
 *
 * <p>Otherwise a decision activates the node without that state, and each proposal postpones the copy. To the other nodes, a
 * held message looks like a slow network. A phase is one round of voting. All methods run on the consensus engine's only
 * thread.
 */
public final class StateGate {
    /** The engine remembers this many phases, and copies the state again if a proposal is further ahead than that. */
    private static final int KNOWN_PHASES = 100;
    private static final int MAX_HELD_PHASES = 1000;
    private static final Map<RabiaEngine, StateGate> GATES = new ConcurrentHashMap<>();

    private final RabiaEngine engine;
    private final TreeMap<Long, List<Runnable>> held = new TreeMap<>();
    /** The copied state contains the decisions of all earlier phases. */
    private long copiedPhase;

    private StateGate(RabiaEngine engine) {
        this.engine = engine;
    }

    private static StateGate of(RabiaEngine engine) {
        return GATES.computeIfAbsent(engine, StateGate::new);
    }

    public static void handlePropose(RabiaEngine engine, Propose proposal) {
        of(engine).receive(proposal.phase(), () -> engine.handlePropose(proposal));
    }

    public static void handleVoteRound1(RabiaEngine engine, VoteRound1 vote) {
        of(engine).receive(vote.phase(), () -> engine.handleVoteRound1(vote));
    }

    public static void handleVoteRound2(RabiaEngine engine, VoteRound2 vote) {
        of(engine).receive(vote.phase(), () -> engine.handleVoteRound2(vote));
    }

    public static void handleDecision(RabiaEngine engine, Decision decision) {
        StateGate gate = of(engine);
        if (!gate.hasState()) {
            gate.forgetPending(decision.value());
        }
        gate.receive(decision.phase(), () -> gate.applyIfNew(decision));
    }

    public static void restoreState(RabiaEngine engine, SavedState state) {
        engine.restoreState(state);
        StateGate gate = of(engine);
        if (gate.hasState()) {
            gate.release();
        }
    }

    private void receive(Phase phase, Runnable delivery) {
        if (hasState()) {
            delivery.run();
            return;
        }
        held.computeIfAbsent(phase.value(), _ -> new ArrayList<>()).add(delivery);
        if (held.size() > MAX_HELD_PHASES) {
            held.pollFirstEntry();
        }
    }

    /** Delivers the held messages. Those far ahead of the copied state predate a restart of the cluster, and are dropped. */
    private void release() {
        copiedPhase = currentPhase();
        while (!held.isEmpty() && held.firstKey() <= currentPhase() + KNOWN_PHASES) {
            for (Runnable delivery : held.pollFirstEntry().getValue()) {
                delivery.run();
            }
        }
        held.clear();
    }

    /** Skips an old decision. The engine would apply a decision again if it has forgotten the phase, and return to that phase. */
    private void applyIfNew(Decision decision) {
        if (decision.phase().value() < Math.max(copiedPhase, currentPhase() - KNOWN_PHASES)) {
            forgetPending(decision.value());
        } else {
            engine.handleDecision(decision);
        }
    }

    /** Keeps the node from proposing a decided write again. Equal writes share a batch, which stays until the last is decided. */
    private void forgetPending(Batch decided) {
        engine.pendingBatches.values().removeIf(batch -> decided.correlationIds().contains(batch.correlationIds().getLast()));
    }

    private long currentPhase() {
        return engine.currentPhase.get().value();
    }

    private boolean hasState() {
        return engine.isActive() || engine.isObserving();
    }
}
