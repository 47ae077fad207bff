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

/** Lets a round of voting, which Aether calls a phase, end while a quorum runs. All of this runs on the engine's only thread. */
public final class Rounds {
    /**
     * Replaces `phases.get` in `checkPhaseStall`, which runs twice a second during a phase that does not end.
     * Aether never repeats a vote for a node that has missed it.
     * It also counts only when a message arrives, so a node that votes last overlooks that it has a quorum.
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

    /** A decision can overtake an earlier one. That one would return the node to a decided phase, in which it never votes. */
    public static void advancePhase(RabiaEngine engine, Phase decided, StateValue value, boolean isLocked) {
        if (decided.value() >= engine.currentPhase.get().value()) {
            engine.advancePhase(decided, value, isLocked);
        }
    }

    /** A receiver counts each sender once. Aether itself repeats the proposal until it has a quorum of them. */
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
