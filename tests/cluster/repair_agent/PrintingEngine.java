import java.util.List;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicReference;
import org.pragmatica.consensus.rabia.*;
import org.pragmatica.consensus.rabia.RabiaPersistence.SavedState;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.*;
import repairs.StateGate;

/** Sends events such as "decide:5" through the gate, and prints those that arrive. It ends with the pending writes. */
final class PrintingEngine extends RabiaEngine {
    private boolean isActive;

    public static void main(String[] events) {
        var engine = new PrintingEngine();
        engine.currentPhase = new AtomicReference<>(new Phase(0));
        engine.pendingBatches = new ConcurrentSkipListMap<>();
        for (String event : events) {
            var phase = new Phase(Long.parseLong(event.split(":")[1]));
            switch (event.split(":")[0]) {
                case "write" -> engine.pendingBatches.put(event, new Batch(List.of(phase), List.of()));
                case "propose" -> StateGate.handlePropose(engine, new Propose(null, phase, null));
                case "vote" -> StateGate.handleVoteRound1(engine, new VoteRound1(null, phase, null));
                case "confirm" -> StateGate.handleVoteRound2(engine, new VoteRound2(null, phase, null));
                case "decide" -> StateGate.handleDecision(engine, new Decision(phase, new Batch(List.of(phase), List.of())));
                case "copy" -> StateGate.restoreState(engine, new SavedState(phase));
                case "erase" -> engine.isActive = false;
                default -> throw new IllegalArgumentException(event);
            }
        }
        engine.pendingBatches.keySet().forEach(System.out::println);
    }

    /** Any decision activates the engine (RabiaEngine.advancePhase). */
    public void handleDecision(Decision decision) {
        print("decide", decision.phase());
        currentPhase.set(new Phase(decision.phase().value() + 1));
        isActive = true;
    }

    public void restoreState(SavedState state) {
        print("copy", state.lastCommittedPhase());
        currentPhase.set(state.lastCommittedPhase());
        isActive = true;
    }

    public void handlePropose(Propose proposal) { print("propose", proposal.phase()); }
    public void handleVoteRound1(VoteRound1 vote) { print("vote", vote.phase()); }
    public void handleVoteRound2(VoteRound2 vote) { print("confirm", vote.phase()); }
    public boolean isActive() { return isActive; }
    public boolean isObserving() { return false; }

    private static void print(String event, Phase phase) {
        System.out.println(event + ":" + phase.value());
    }
}
