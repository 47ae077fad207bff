package aetherinfra.supervisor;

import module java.base;

/** Exchanges reports with the supervisors of all slots. */
final class Peers implements Role {
    /** The current list of slots on Kubernetes, which updates no pod before the added pods are ready. */
    private static final Path CURRENT_LIST = Path.of("/run/aether/peers");

    private final Settings settings;
    private final Keys keys;
    private final Addresses addresses;
    private final ExecutorService requests = Executors.newCachedThreadPool(Thread.ofPlatform().daemon().factory());
    private List<Slot> slots;

    Peers(Settings settings, Keys keys, Addresses addresses) {
        this.settings = settings;
        this.keys = keys;
        this.addresses = addresses;
        slots = settings.slots();
    }

    @Override
    public String drawId() {
        return settings.ownSlot().drawId();
    }

    @Override
    public Decision decide(Snapshot now) {
        return Decider.decide(now);
    }

    /** The number of slots that are not retiring. A list that has grown has no retiring slots. */
    @Override
    public int size() {
        return slots.size() > settings.slots().size() ? slots.size() : settings.size();
    }

    @Override
    public String format(Report report) {
        var document = new TreeMap<>(report.toMap());
        document.put("cluster", settings.text("AETHER_CLUSTER_NAME"));
        document.put("signature", keys.sign(report.id()));
        return Json.format(document);
    }

    /** Requests every report at once. That includes this slot's, which shows whether its name leads to this node. */
    @Override
    public List<Sighting> observe() {
        followCurrentList();
        var pending = slots.stream().map(slot -> CompletableFuture.supplyAsync(() -> observe(slot), requests)).toList();
        return pending.stream().map(CompletableFuture::join).toList();
    }

    private void followCurrentList() {
        try {
            var current = Slot.parseList(Files.readString(CURRENT_LIST));
            slots = current.size() > settings.slots().size() ? current : settings.slots();
        } catch (IOException _) {
            // Only pods have this file.
        }
    }

    private Sighting observe(Slot slot) {
        var address = addresses.of(slot);
        try {
            if (!address.isEmpty()) {
                return read(slot, address, new Http(address, settings.healthPort(), Map.of()).get("/slot", Timeouts.REQUEST));
            }
        } catch (Http.StatusException _) {
            return withoutReport(slot, address, Sighting.Kind.STRANGER);
        } catch (IOException _) {
            if (refuses(address, settings.healthPort()) && refuses(address, settings.managementPort())) {
                return withoutReport(slot, address, Sighting.Kind.GONE);
            }
        }
        return withoutReport(slot, address, addresses.isUnregistered(slot) ? Sighting.Kind.GONE : Sighting.Kind.SILENT);
    }

    Sighting read(Slot slot, String address, String document) {
        try {
            var json = Json.parse(document);
            var report = Report.parse(json);
            boolean isOwnCluster = json.get("cluster").text().equals(settings.text("AETHER_CLUSTER_NAME"));
            if (isOwnCluster && Slot.nameOf(report.id()).equals(slot.name())) {
                if (json.get("signature").text().equals(keys.sign(report.id()))) {
                    return new Sighting(slot, address, Sighting.Kind.REPORT, Optional.of(report));
                }
                if (report.has(Report.Flag.VOTES)) {
                    return withoutReport(slot, address, Sighting.Kind.OTHER_CLUSTER);
                }
            }
        } catch (IOException | IllegalArgumentException _) {
            // The response is not a report.
        }
        return withoutReport(slot, address, Sighting.Kind.STRANGER);
    }

    private static Sighting withoutReport(Slot slot, String address, Sighting.Kind kind) {
        return new Sighting(slot, address, kind, Optional.empty());
    }

    private static boolean refuses(String address, int port) {
        try (var socket = new Socket()) {
            socket.connect(new InetSocketAddress(address, port), 250);
            return false;
        } catch (IOException error) {
            return error instanceof ConnectException;
        }
    }
}
