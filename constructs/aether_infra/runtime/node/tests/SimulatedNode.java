package aetherinfra.overload;

import module java.base;

/// Runs the admission on a node with one processor and a pool of four connections. The clock advances in steps of 1 ms.
final class SimulatedNode implements Admission.Host {
    static final int MIB = 1 << 20;
    private static final int CONNECTIONS = 4;
    private static final int TIMEOUT = 65_000;
    private static final int AETHERS_CARRIERS = 8;

    /// A thread that blocks in `NATIVE` code is runnable, but needs no CPU. `SHARED` computes on Aether's own carriers.
    private enum Kind { CPU, SHARED, WAIT, POOL, NATIVE }

    private record Event(int at, int number, Runnable action) {}

    /// Describes the work of a request that arrives at some second, as steps such as `wait:100 cpu:20` in milliseconds.
    interface Work {
        String describe(double second, Random random);
    }

    private final Random random;
    private final Admission admission;
    private final Queue<Event> events = new PriorityQueue<>(Comparator.comparingInt(Event::at).thenComparingInt(Event::number));
    private final List<Request> computing = new ArrayList<>();
    private final List<Request> sharing = new ArrayList<>();
    private final List<Request> querying = new ArrayList<>();
    private int eventCount;
    private int unfinished;
    private int now = -30_000;
    int longestQueueOfAether;
    /// How long a batch job waits after a rejection.
    double retrySeconds;

    SimulatedNode(int seed, int maxConcurrent, long maxBytes) {
        random = new Random(seed);
        var limits = new Admission.Limits(maxConcurrent, TIMEOUT * Admission.MILLISECOND, maxBytes);
        // As with System.nanoTime, only differences count, so this clock soon overflows.
        admission = new Admission(limits, () -> Long.MAX_VALUE + (now - 2000) * Admission.MILLISECOND, this);
    }

    /// A node whose warm-up ends before the time 0.
    static SimulatedNode createWarm(int seed) {
        var node = new SimulatedNode(seed, 0, MIB);
        node.load("warm-up", "cpu:1", 20, -30, -25);
        return node;
    }

    Request send(String route, String work, double second, long bytes) {
        var request = new Request(work, bytes);
        schedule((int) Math.round(second * 1000), () -> request.arrive(route));
        return request;
    }

    /// Requests at random times, which do not wait for each other.
    List<Request> load(String route, Work work, double rate, double from, double until) {
        return random.doubles(Math.round(rate * (until - from)), from, until)
                .mapToObj(second -> send(route, work.describe(second, random), second, 0)).toList();
    }

    List<Request> load(String route, String work, double rate, double from, double until) {
        return load(route, (_, _) -> work, rate, from, until);
    }

    /// A batch job whose connections open within some seconds, and each send their next request after any response.
    List<Request> batch(Work work, int connections, double from, double ramp, double until) {
        var requests = new ArrayList<Request>();
        for (int i = 0; i < connections; i++) {
            continueBatch(requests, work, from + ramp * i / connections, until);
        }
        return requests;
    }

    private void continueBatch(List<Request> requests, Work work, double second, double until) {
        if (second < until) {
            var request = send("main", work.describe(second, random), second, 0);
            request.onResponse = () -> continueBatch(requests, work, request.end + 0.002 + (request.isRejected() ? retrySeconds : 0), until);
            requests.add(request);
        }
    }

    void run() {
        for (int end = Integer.MAX_VALUE; now < end; now++) {
            if (unfinished == 0 && events.isEmpty()) {
                return;
            }
            now = unfinished == 0 ? Math.max(now, events.element().at) : now;
            while (!events.isEmpty() && events.element().at <= now) {
                events.remove().action.run();
                end = now + 2 * TIMEOUT;
            }
            int carriers = Math.min(sharing.size(), AETHERS_CARRIERS);
            longestQueueOfAether = Math.max(longestQueueOfAether, sharing.size() - carriers);
            double share = 1.0 / (computing.size() + carriers);
            work(computing, computing.size(), share);
            work(sharing, carriers, share);
            work(querying, Math.min(querying.size(), CONNECTIONS), 1);
            if (now % 10 == 0) {
                admission.tick();
            }
        }
    }

    private void schedule(int at, Runnable action) {
        events.add(new Event(at, eventCount++, action));
    }

    private void work(List<Request> queue, int count, double milliseconds) {
        for (int i = count - 1; i >= 0; i--) {
            if ((queue.get(i).remaining -= milliseconds) <= 0) {
                schedule(now + 1, queue.remove(i)::endStep);
            }
        }
    }

    @Override
    public int busyThreads() {
        return 4;
    }

    @Override
    public boolean checkCpu() {
        return computing.size() + sharing.size() > 2;
    }

    @Override
    public boolean isAetherBehind() {
        return sharing.size() > AETHERS_CARRIERS + 4;
    }

    /// Its times are in seconds, and NaN until they have come.
    final class Request extends Ticket {
        double arrival;
        double start = Double.NaN;
        double end = Double.NaN;
        private final Iterator<String> steps;
        private Runnable onResponse = () -> {};
        private boolean isRunnable;
        private double remaining;

        Request(String work, long bytes) {
            super(bytes);
            steps = List.of(work.split(" ")).iterator();
        }

        boolean isServed() {
            return start <= end;
        }

        boolean isRejected() {
            return Double.isNaN(start) && !Double.isNaN(end);
        }

        double waited() {
            return (isRejected() ? end : start) - arrival;
        }

        private void arrive(String routeName) {
            arrival = now / 1000.0;
            unfinished++;
            admission.arrive(this, routeName);
        }

        @Override
        void start() {
            requireUndecided();
            start = now / 1000.0;
            beginStep();
        }

        @Override
        void reject() {
            requireUndecided();
            respond();
        }

        private void beginStep() {
            var step = steps.next().split(":");
            var kind = Kind.valueOf(step[0].toUpperCase(Locale.ROOT));
            remaining = Double.parseDouble(step[1]);
            isRunnable = kind == Kind.CPU || kind == Kind.NATIVE;
            if (isRunnable) {
                activity.resume();
            }
            switch (kind) {
                case CPU -> computing.add(this);
                case SHARED -> sharing.add(this);
                case POOL -> querying.add(this);
                case WAIT, NATIVE -> schedule(now + (int) remaining, this::endStep);
            }
        }

        private void endStep() {
            if (isRunnable) {
                activity.pause();
            }
            if (steps.hasNext()) {
                beginStep();
            } else {
                respond();
                admission.finish(this, true);
            }
        }

        private void respond() {
            end = now / 1000.0;
            unfinished--;
            onResponse.run();
        }

        private void requireUndecided() {
            if (!Double.isNaN(start) || !Double.isNaN(end)) {
                throw new IllegalStateException("a request is started or rejected twice");
            }
        }
    }
}
