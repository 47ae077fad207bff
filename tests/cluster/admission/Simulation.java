package repairs.overload;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;

/**
 * Runs the admission on a simulated node with one processor and a pool of four connections, in steps of 1 ms.
 *
 * <p>Each line of the input is a request: `ARRIVAL ROUTE BYTES KIND:MILLISECONDS...`. Each line of the output has that
 * request's start and end. The start is -1 for a rejection, and the end is -1 without a response.
 */
final class Simulation {
    private static final int CONNECTIONS = 4;
    private static final int TICK = 10;
    private static final int TIMEOUT = 65_000;
    private static final int LAST_RESPONSES = 30_000;

    /** A thread that blocks in NATIVE code is runnable, but needs no CPU. */
    private enum Kind { CPU, WAIT, POOL, NATIVE }

    private final List<Request> running = new ArrayList<>();
    private final Admission admission;
    /** Requests can arrive before the time 0. */
    private int now = -TIMEOUT;

    private Simulation(int maxConcurrent, long maxBytes) {
        var limits = new Admission.Limits(maxConcurrent, TIMEOUT * Admission.MILLISECOND, maxBytes, 1);
        // As with System.nanoTime, only differences count, so this clock soon overflows.
        admission = new Admission(limits, () -> Long.MAX_VALUE + (now - 2000) * Admission.MILLISECOND, () -> countUsingCpu() > 2);
    }

    /** The arguments are the fixed limit, and the memory for waiting requests. */
    public static void main(String[] arguments) {
        var node = new Simulation(Integer.parseInt(arguments[0]), Long.parseLong(arguments[1]));
        var requests = new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> node.new Request(line.split(" "))).toList();
        node.run(new ArrayDeque<>(requests), requests.getLast().arrival + LAST_RESPONSES);
        var output = new StringBuilder();
        requests.forEach(each -> output.append(each.start).append(' ').append(each.end).append('\n'));
        System.out.print(output);
    }

    private void run(ArrayDeque<Request> arrivals, int end) {
        for (now = arrivals.getFirst().arrival; now < end; now++) {
            while (!arrivals.isEmpty() && arrivals.getFirst().arrival <= now) {
                Request request = arrivals.removeFirst();
                if (admission.arrive(request, request.route, false)) {
                    request.start();
                }
            }
            work();
            if (now % TICK == 0) {
                admission.tick();
            }
        }
    }

    private void work() {
        double cpuShare = 1.0 / countUsingCpu();
        int freeConnections = CONNECTIONS;
        for (Request request : running.toArray(Request[]::new)) {
            request.remaining -= switch (request.kind) {
                case CPU -> cpuShare;
                case POOL -> freeConnections-- > 0 ? 1 : 0;
                case WAIT, NATIVE -> 1;
            };
            if (request.remaining <= 0 && !request.beginNextStep()) {
                request.end = now + 1;
                running.remove(request);
                admission.finish(request, true);
            }
        }
    }

    private int countUsingCpu() {
        int count = 0;
        for (Request request : running) {
            count += request.kind == Kind.CPU ? 1 : 0;
        }
        return count;
    }

    private final class Request extends Ticket {
        final int arrival;
        final String route;
        final ArrayDeque<String> steps;
        Kind kind;
        double remaining;
        int start = -1;
        int end = -1;

        Request(String[] words) {
            super(Long.parseLong(words[2]));
            arrival = Integer.parseInt(words[0]);
            route = words[1];
            steps = new ArrayDeque<>(List.of(words).subList(3, words.length));
        }

        boolean beginNextStep() {
            if (steps.isEmpty()) {
                return false;
            }
            String[] step = steps.removeFirst().split(":");
            kind = Kind.valueOf(step[0].toUpperCase());
            remaining = Double.parseDouble(step[1]);
            return true;
        }

        @Override
        protected void start() {
            requireUndecided();
            start = now;
            beginNextStep();
            running.add(this);
        }

        @Override
        protected void reject() {
            requireUndecided();
            end = now;
        }

        @Override
        protected boolean isComputing() {
            return kind == Kind.CPU || kind == Kind.NATIVE;
        }

        private void requireUndecided() {
            if (start != -1 || end != -1) {
                throw new IllegalStateException("a request is started or rejected twice");
            }
        }
    }
}
