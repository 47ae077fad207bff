package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/**
 * What the platform may do.
 *
 * @param isServing the load balancer may send requests
 * @param isJoined a rolling update may continue with the next node
 * @param isReady the pod gets traffic, and Kubernetes may evict or update another pod
 */
record Gates(boolean isServing, boolean isJoined, boolean isReady) {
    static final Gates CLOSED = new Gates(false, false, false);

    static Gates decide(Snapshot now, Decision decision) {
        boolean isServing = now.own().phase() == Phase.JOINED && decision.equals(Decision.NOTHING);
        return new Gates(isServing, letsRolloutContinue(now), now.isPod() ? isPodReady(now, decision, isServing) : isServing);
    }

    /** A node that cannot join before the later nodes are created or updated must not make the rollout wait for it. */
    private static boolean letsRolloutContinue(Snapshot now) {
        if (now.own().phase() != Phase.WAITING) {
            return now.own().phase() == Phase.JOINED || !now.own().roster().isEmpty();
        }
        if (now.seatedOthers().isEmpty()) {
            return isClusterDown(now);
        }
        boolean isAboutToGrow = now.position() < now.own().size()
                && now.staying().stream().allMatch(each -> each.matches(report -> report.size() == now.own().size()));
        return now.position() >= now.seats() && !isAboutToGrow;
    }

    /** If the peers ran when this node was stopped, and none responds now, the update has cut it off from them. */
    private static boolean isClusterDown(Snapshot now) {
        boolean isCutOff = now.departure().isPresent() && now.others().stream().noneMatch(Sighting::responds);
        return !isCutOff && now.seatedOthers().isEmpty() && now.hasLasted(Condition.PHASE, Timeouts.DISCOVERY)
                && now.others().stream().noneMatch(each -> each.kind() == Sighting.Kind.OTHER_CLUSTER);
    }

    private static boolean isPodReady(Snapshot now, Decision decision, boolean isServing) {
        if (isServing) {
            return now.is(Condition.READY) || findNextPod(now).map(next -> mayUpdate(now, next)).orElse(true);
        }
        // kube-proxy drops a node port's packets once the pod is not ready, so the load balancer gets a head start of one check.
        if (decision.action() == Decision.Action.DRAIN) {
            int headStart = now.platform().intervalSeconds() + Timeouts.DRAIN_MARGIN;
            return now.is(Condition.READY) && !now.hasLasted(Condition.IDLE, headStart);
        }
        // Kubernetes replaces a pod only while all later pods are ready, so a fix could never reach a cluster that is down.
        return now.own().phase() == Phase.WAITING && isClusterDown(now)
                && findNextPod(now).filter(next -> next.state() == Quorum.State.DOWN).isPresent();
    }

    /** The pod that Kubernetes would replace next: the last earlier one that is not known to have this revision. */
    private static Optional<Sighting> findNextPod(Snapshot now) {
        return now.sightings().subList(0, now.position()).reversed().stream()
                .filter(each -> !each.matches(report -> report.revision().equals(now.own().revision())))
                .findFirst();
    }

    /** An update has stopped this voter while another node was down only if the user has accepted that. */
    private static boolean mayUpdate(Snapshot now, Sighting next) {
        boolean isLossAccepted = now.departure()
                .filter(last -> !last.revision().equals(now.own().revision()) && now.countOthers(Flag.MEMBER) >= last.members())
                .isPresent();
        return isLossAccepted || now.mayStop(next.slot().name());
    }
}
