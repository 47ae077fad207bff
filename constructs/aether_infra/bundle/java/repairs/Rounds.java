package repairs;

import java.util.Map;
import org.pragmatica.consensus.rabia.Batch;
import org.pragmatica.consensus.rabia.Phase;
import org.pragmatica.consensus.rabia.PhaseData;
import org.pragmatica.consensus.rabia.RabiaEngine;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.Propose;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.VoteRound1;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.VoteRound2;
import org.pragmatica.consensus.rabia.StateValue;

/** Lets each round of voting (a "phase" in Aether) finish while a quorum is up. These hooks run on the engine's only thread. */
public final class Rounds {
    /**
     * Repeats this node's votes, and counts again. It replaces `phases.get` in `checkPhaseStall`, which runs twice a second
     * during a stalled phase. Aether never repeats a vote for a node that has missed it. Aether also counts only when a
     * message arrives, so a node that votes last does not notice that it has a quorum.
     */
    public static Object resume(Map<Object, PhaseData> phases, Object key, RabiaEngine engine) {
        PhaseData round = phases.get(key);
        if (round != null) {
            Phase phase = (Phase) key;
            repeatOwnMessages(engine, phase, round);
            engine.tryBroadcastRound1Vote(phase, round);
            engine.tryBroadcastRound2Vote(phase, round);
            engine.tryMakeDecision(phase, round);
        }
        return round;
    }

    /** Ignores a decision that arrives late. It would return the node to a decided phase, in which the node never votes. */
    public static void advancePhase(RabiaEngine engine, Phase decided, StateValue value, boolean isLocked) {
        if (decided.value() >= engine.currentPhase.get().value()) {
            engine.advancePhase(decided, value, isLocked);
        }
    }

    /** This is safe, because a receiver counts each sender once. Aether repeats a proposal only until a quorum has proposed. */
    private static void repeatOwnMessages(RabiaEngine engine, Phase phase, PhaseData round) {
        if (round.getProposal(engine.self) instanceof Batch batch && round.hasQuorumProposals(engine.topologyManager.quorumSize())) {
            engine.network.broadcast(new Propose(engine.self, phase, batch));
        }
        if (round.round1Votes.get(engine.self) instanceof StateValue vote) {
            engine.network.broadcast(new VoteRound1(engine.self, phase, vote));
        }
        if (round.round2Votes.get(engine.self) instanceof StateValue vote) {
            engine.network.broadcast(new VoteRound2(engine.self, phase, vote));
        }
    }
}
