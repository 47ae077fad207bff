package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/**
 * Finds out whether the cluster commits writes, which a quorum and a leader do not guarantee. The CLI reaches only the
 * management API, so this part also writes the node's reports to keys: see `cluster/protocol.py`.
 */
final class WriteProbe {
    private final Aether aether;
    private final Notes notes;
    private final Status status;
    private final Clock sinceProbe = new Clock();
    /** The reports that were written together with the last successful probe. */
    private Map<String, String> written = Map.of();
    private int decisions;

    WriteProbe(Aether aether, Notes notes, Status status) {
        this.aether = aether;
        this.notes = notes;
        this.status = status;
    }

    /** Runs one round, and returns the seconds until the next. */
    double probe() {
        var round = status.round.filter(each -> each.snapshot().own().has(Report.Flag.VOTES));
        round.ifPresent(this::probe);
        return round.filter(each -> each.findings().probeFails).isPresent() ? Timeouts.REQUEST : 1;
    }

    private void probe(Status.Round round) {
        var reports = listReports(round);
        var findings = round.findings();
        // A peer that does not vote needs writes to get its seat back, so a stall is then worth finding soon.
        boolean isDegraded = round.snapshot().countOthers(Report.Flag.VOTES) < round.snapshot().own().voters().size() - 1;
        int interval = isDegraded || findings.isLivelocked ? Timeouts.WRITE : Timeouts.PROBE;
        if (!findings.probeFails && reports.equals(written) && sinceProbe.seconds() < interval) {
            return;
        }
        try {
            findings.isLivelocked = isLivelocked();
            write(round.snapshot().slotName(), reports);
            if (findings.probeFails) {
                Log.line("the cluster accepts writes again");
            }
            findings.probeFails = false;
        } catch (IOException error) {
            boolean hasFailed = isFailedWrite(error);
            if (hasFailed && !findings.probeFails) {
                Log.line("the cluster does not accept writes: " + error.getMessage());
            }
            findings.probeFails = hasFailed;
        }
        written = reports;
        sinceProbe.reset();
    }

    /** A rejected key proves nothing, because a rotation may be in progress. Nor does the connection of a node that stops. */
    private static boolean isFailedWrite(IOException error) {
        return error instanceof SocketTimeoutException || (error instanceof Http.StatusException response && response.status >= 500);
    }

    /** In a livelock, a write commits if its hash is lower than that of the one that is stuck. So the probe can succeed. */
    private boolean isLivelocked() throws IOException {
        var progress = aether.progress();
        boolean hasDecided = progress.decisions() != decisions;
        decisions = progress.decisions();
        return hasDecided && progress.waitingSeconds() >= Timeouts.PENDING_WRITE;
    }

    private void write(String slot, Map<String, String> reports) throws IOException {
        var cpu = status.cpuPercent;
        aether.setOverride(Protocol.KEY_PROBE + "." + slot, Clock.unixSeconds() + (cpu.isPresent() ? " " + cpu.getAsInt() : ""));
        var keys = new SharedKeys(aether);
        for (var report : reports.entrySet()) {
            keys.set(report.getKey() + "." + slot, report.getValue());
        }
    }

    private Map<String, String> listReports(Status.Round round) {
        var now = round.snapshot();
        var reports = new TreeMap<String, String>();
        reports.put(Protocol.KEY_ADDRESS, now.sightings().get(now.position()).address());
        reports.put(Protocol.KEY_PROBLEMS, Problem.format(status.problems));
        if (notes.countRestarts() > 0) {
            reports.put(Protocol.KEY_RESTARTS, notes.formatRestarts());
        }
        if (round.joinedAt() > 0) {
            reports.put(Protocol.KEY_SERVING, Long.toString(round.joinedAt() + now.platform().drainSeconds()));
        }
        return reports;
    }
}
