package shop.orders;

/// A class beside the slice's interface, which the build must pack.
final class Wording {
    static String describe(Orders.Change change) {
        return "change " + change.id() + " " + change.name() + " " + change.note().or("");
    }
}
