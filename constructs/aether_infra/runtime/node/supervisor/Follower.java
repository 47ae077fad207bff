package aetherinfra.supervisor;

import aetherinfra.supervisor.Snapshot.Applications;
import module java.base;
import protocol.Protocol;

/** Makes a worker run the applications of the core nodes. A new version starts beside the old one, as on a core node. */
final class Follower {
    /**
     * What a worker has achieved.
     *
     * @param generation that of the last record that it has run completely
     * @param running the ids of the versions that get requests
     * @param lacking the applications that the core nodes run, and of which it can start no version
     * @param failures the part of its report that names the versions that do not start
     */
    record Progress(long generation, List<String> running, List<String> lacking, String failures, boolean isBehind) {
        static final Progress NONE = new Progress(0, List.of(), List.of(), "", false);
    }

    private static final int MAX_CAUSE = 500;

    private final Aether aether;
    private final Installer installer;
    private final Status status;
    private final Map<String, Application> applications = new TreeMap<>();
    private final Log errors = new Log();
    private final Clock sinceFollowed = new Clock();
    private final Clock sinceRound = new Clock();
    private Wanted wanted = Wanted.UNKNOWN;
    private Status.Findings process;
    private String ownRecord = "";
    private boolean isBusy;

    Follower(Aether aether, Installer installer, Status status) {
        this.aether = aether;
        this.installer = installer;
        this.status = status;
    }

    /** Runs one round, and returns the seconds until the next. */
    double follow() {
        var last = wanted;
        wanted = status.offer.map(wanted::accept).orElse(wanted);
        wanted.kept().stream().filter(name -> !last.kept().contains(name))
                .forEach(name -> Log.line("the core nodes have lost " + name + ". This worker keeps running it"));
        status.round.map(Status.Round::findings).filter(each -> each != process).ifPresent(this::beginProcess);
        isBusy |= !wanted.equals(last) || sinceRound.seconds() >= Timeouts.REQUEST;
        if (isBusy && wanted.generation() >= 0 && status.round.filter(each -> each.isLeader() && each.findings() == process).isPresent()) {
            sinceRound.reset();
            try {
                isBusy = converge();
                errors.change("");
            } catch (IOException error) {
                errors.change("cannot follow the applications: " + error.getMessage());
            }
            publish();
        }
        return 0.25;
    }

    private void beginProcess(Status.Findings findings) {
        process = findings;
        ownRecord = "";
        applications.values().forEach(Application::forgetProcess);
        status.progress = Progress.NONE;
    }

    /** Returns whether a version is starting. Deletions come first, because another application may take over their slices. */
    private boolean converge() throws IOException {
        var slices = aether.slices();
        var blueprints = aether.blueprints();
        var declared = blueprints.values().stream().flatMap(each -> each.keySet().stream()).collect(Collectors.toSet());
        var active = declared.stream().filter(name -> slices.containsKey(name) && slices.get(name).states().containsValue("ACTIVE"))
                .collect(Collectors.toSet());
        applications.keySet().retainAll(wanted.versions().keySet());
        Predicate<Version> runs = version -> blueprints.containsKey(version.id()) && active.containsAll(version.slices());
        wanted.versions().forEach((name, version) -> applications.computeIfAbsent(name, _ -> new Application()).observe(version, runs));
        var rows = applications.values().stream().flatMap(Application::listRows).toList();
        var record = new Desired(wanted.generation(), rows).toString();
        if (!record.equals(ownRecord)) {
            aether.setOverride(Protocol.KEY_DESIRED, record);
            ownRecord = record;
        }
        var needed = applications.values().stream().flatMap(Application::listNeeded).toList();
        for (var id : blueprints.keySet().stream().filter(id -> !needed.contains(id)).toList()) {
            Log.line("stopping " + id);
            aether.deleteBlueprint(id);
        }
        installer.keepOnly(applications.keySet());
        var stopping = slices.keySet().stream().filter(name -> !declared.contains(name)).toList();
        for (var application : applications.values()) {
            if (application.starting().orElse(null) instanceof Version version) {
                advance(application, version, blueprints.containsKey(version.id()), stopping);
            }
        }
        return applications.values().stream().anyMatch(each -> each.starting().isPresent());
    }

    private void advance(Application application, Version version, boolean isDeployed, List<String> stopping) throws IOException {
        var cause = isDeployed ? aether.findFailure(version.id()) : "";
        // After a quick rollback, the instances that are about to stop would look like new ones.
        if (!isDeployed && Collections.disjoint(stopping, version.slices())) {
            Log.line("starting " + version.id());
            try {
                installer.install(version, application.served());
            } catch (IOException error) {
                cause = String.valueOf(error.getMessage());
            }
        } else if (cause.isEmpty() && application.startSeconds() >= Timeouts.LACKING_SLICE) {
            cause = "its slices are not active after " + Timeouts.LACKING_SLICE + " s";
        }
        if (!cause.isEmpty()) {
            Log.line(version.id() + " does not start: " + cause);
            application.fail(cause);
        }
    }

    private void publish() {
        var failing = status.offer.map(Offer::failing).orElse(List.of());
        var running = applications.values().stream().flatMap(each -> each.runningId().stream()).toList();
        var missing = wanted.versions().values().stream().filter(each -> !find(Desired.nameOf(each.id())).follows(each)).toList();
        var absent = wanted.versions().keySet().stream().filter(name -> !failing.contains(name) && find(name).runningId().isEmpty()).toList();
        var lacking = absent.stream().filter(name -> find(name).isLacking(wanted.versions().get(name))).toList();
        // A worker that serves stays in the load balancer while it starts a further application.
        process.applications = !lacking.isEmpty() ? Applications.MISSING_HERE : absent.isEmpty() ? Applications.COMPLETE : process.applications;
        boolean hasFollowed = missing.isEmpty() && running.size() == wanted.versions().size();
        boolean isBehind = sinceFollowed.secondsWhile(!hasFollowed) >= Timeouts.FOLLOW || !wanted.kept().isEmpty();
        long generation = hasFollowed ? wanted.generation() : status.progress.generation();
        status.progress = new Progress(generation, running, lacking, describeFailures(missing), isBehind);
    }

    private Application find(String name) {
        return applications.getOrDefault(name, new Application());
    }

    /** This ends the wait of `app deploy`, so it is empty until every missing version has failed. */
    private String describeFailures(List<Version> missing) {
        var failures = missing.stream()
                .flatMap(each -> find(Desired.nameOf(each.id())).explain(each).map(cause -> each.id() + " does not start: " + encode(cause)).stream())
                .toList();
        return missing.isEmpty() || failures.size() < missing.size() ? ""
                : "[generation " + wanted.generation() + ": " + String.join("; ", failures) + "]";
    }

    private static String encode(String cause) {
        return URLEncoder.encode(cause.substring(0, Math.min(cause.length(), MAX_CAUSE)), StandardCharsets.UTF_8).replace('+', ' ');
    }
}
