package aetherinfra.overload;

import java.util.ArrayDeque;

/// A queue of waiting requests, oldest first, and the memory that they hold.
final class Line {
    private final ArrayDeque<Ticket> tickets = new ArrayDeque<>();
    private long bytes;

    void add(Ticket ticket) {
        tickets.addLast(ticket);
        bytes += ticket.bytes;
    }

    Ticket takeOldest() {
        Ticket oldest = tickets.removeFirst();
        bytes -= oldest.bytes;
        return oldest;
    }

    Ticket takeNewest() {
        Ticket newest = tickets.removeLast();
        bytes -= newest.bytes;
        return newest;
    }

    /// Returns how long the oldest request has waited, or 0 if the line is empty.
    long longestWait(long now) {
        return tickets.isEmpty() ? 0 : now - tickets.getFirst().arrivedAt;
    }

    boolean isEmpty() {
        return tickets.isEmpty();
    }

    int size() {
        return tickets.size();
    }

    long bytes() {
        return bytes;
    }
}
