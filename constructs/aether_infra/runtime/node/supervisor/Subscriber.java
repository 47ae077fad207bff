package aetherinfra.supervisor;

import module java.base;

/** A worker's side of the {@link Feed}. It asks the core nodes in turn, and sends its report with each question. */
final class Subscriber {
    private final Settings settings;
    private final Seal seal;
    private final Addresses addresses;
    private final Status status;
    private final Log failures = new Log();
    private final Clock sinceOffer = new Clock();
    private final AtomicInteger turn = new AtomicInteger(new Random().nextInt(1000));
    private String address = "-";
    private volatile long stoppedAt;

    Subscriber(Settings settings, Seal seal, Addresses addresses, Status status) {
        this.settings = settings;
        this.seal = seal;
        this.addresses = addresses;
        this.status = status;
        settings.slots().forEach(addresses::of);
    }

    /** Runs one round, and returns the seconds until the next. */
    synchronized double poll() {
        var host = chooseHost();
        findOwnAddress(host);
        status.workerReport = Map.of("/" + settings.slotName() + ".txt", formatReport(address, status, false));
        var report = stoppedAt > 0 ? address + " stopped " + stoppedAt : formatReport(address, status, true);
        try {
            var response = new ByteArrayOutputStream();
            ask(host, Map.of("id", settings.slotName(), "report", report), Timeouts.WRITE, response);
            if (response.size() > 0) {
                status.offer = Optional.of(Offer.parse(Json.parse(response.toString(StandardCharsets.UTF_8))));
                sinceOffer.reset();
                failures.change("");
            }
        } catch (IOException error) {
            if (sinceOffer.seconds() >= Timeouts.RETRY) {
                failures.change(Http.hasStatus(error, 403) ? "the core nodes have another AETHER_CLUSTER_SECRET"
                        : "cannot read the applications from the core nodes");
            }
        }
        status.isCutOff = sinceOffer.seconds() >= Timeouts.FOLLOW;
        boolean isBusy = status.offer.filter(each -> each.isChanging() || each.record().generation() > status.progress.generation()).isPresent();
        return isBusy && sinceOffer.seconds() < Timeouts.REQUEST && !status.progress.isBehind() ? 0.3 : 2;
    }

    /** Only this report tells a worker that has been removed from one that is cut off. */
    void announceStop() {
        stoppedAt = Clock.unixSeconds();
        poll();
    }

    /** `cluster/worker_report.py` has the format. The cause of a failure can quote a secret, so the health port lacks it. */
    static String formatReport(String address, Status status, boolean hasCauses) {
        var progress = status.progress;
        var state = status.round.filter(each -> each.gates().isServing()).isPresent() ? "serving"
                : progress.lacking().isEmpty() ? "starting" : "failed";
        var problems = status.problems.isEmpty() ? "" : Problem.format(status.problems);
        return String.join(";", address + " " + state + " " + progress.generation(), String.join(" ", progress.running()), problems,
                status.round.map(Status.Round::reason).orElse("") + (hasCauses ? progress.failures() : ""));
    }

    /** Fails with status 404 if the core nodes lack the JAR. */
    void download(String path, Path file) throws IOException {
        var clock = new Clock();
        for (int failed = 0; ; ) {
            try (var output = Files.newOutputStream(file)) {
                ask(chooseHost(), Map.of("jar", path), Timeouts.TRANSFER, output);
                break;
            } catch (IOException error) {
                failed += Http.hasStatus(error, 429) ? 0 : 1;
                if (failed >= 2 * settings.slots().size() || clock.seconds() >= Timeouts.TRANSFER) {
                    throw new IOException("no core node sends it: " + error.getMessage());
                }
                Clock.sleep(0.2);
            }
        }
        if (Files.size(file) == 0) {
            throw new Http.StatusException(path, 404);
        }
    }

    private String chooseHost() {
        var slots = settings.slots();
        return addresses.of(slots.get(Math.floorMod(turn.getAndIncrement(), slots.size())));
    }

    private void ask(String host, Map<String, String> question, int seconds, OutputStream answer) throws IOException {
        if (host.isEmpty()) {
            throw new IOException("a core node has no address");
        }
        Feed.ask(new Http(host, settings.healthPort(), Map.of()), seal, question, seconds, answer);
    }

    /** A VM has several addresses. The right one is that of the route to a core node, and this sends no packet. */
    private void findOwnAddress(String host) {
        if (address.equals("-") && !host.isEmpty()) {
            try (var socket = new DatagramSocket()) {
                socket.connect(new InetSocketAddress(host, settings.healthPort()));
                address = socket.getLocalAddress().getHostAddress();
            } catch (IOException _) {
                // The next round tries again.
            }
        }
    }
}
