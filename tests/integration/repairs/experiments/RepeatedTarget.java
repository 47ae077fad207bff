import java.util.Map;
import java.util.concurrent.Callable;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceTargetKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SliceTargetValue;
import org.pragmatica.cluster.state.kvstore.KVCommand;

/**
 * Consensus repeats the target of a deleted blueprint: twice while the next version runs, and once when none does.
 * Each figure is the major version of the slice's target at that point, or 0 if it has none.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
final class RepeatedTarget implements Callable<Map<String, Number>> {
    private static final SliceTargetKey SLICE = new SliceTargetKey(SingleLeader.artifact("store", 1).base());

    private final SingleLeader leader = new SingleLeader(3);

    public Map<String, Number> call() {
        leader.commit(SingleLeader.deploy(1));
        var repeated = new KVCommand.Put(SLICE, leader.state.get(SLICE).unwrap());
        leader.commit(delete(1));
        leader.commit(SingleLeader.deploy(2));
        leader.commit(repeated, repeated);
        int afterRelease = readVersion();

        leader.commit(delete(2));
        leader.commit(repeated);
        int afterDeletion = readVersion();

        leader.commit(SingleLeader.deploy(3));
        return Map.of("after_release", afterRelease, "after_deletion", afterDeletion, "next_release", readVersion());
    }

    private int readVersion() {
        return leader.state.get(SLICE).map(target -> ((SliceTargetValue) target).currentVersion().major()).or(0);
    }

    private static KVCommand delete(int version) {
        return new KVCommand.Remove(SingleLeader.blueprint(version));
    }
}
