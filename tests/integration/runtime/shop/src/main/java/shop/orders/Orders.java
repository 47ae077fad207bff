package shop.orders;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import shop.tools.Tools;

/// Calls another slice, reads parameters beside a body, and has an admin's route above a public one.
@Slice public interface Orders {
    record Kind(String text) {}
    record Change(Long id, String name, Option<String> note) {}
    record Empty() {}
    record Positive(Long id) {
        public Positive {
            if (id <= 0) {
                throw new IllegalArgumentException("confidential rule");
            }
        }
    }

    Promise<Kind> order(Kind kind);
    Promise<Kind> change(Change change);
    Promise<Kind> all(Empty request);
    Promise<Kind> one(Positive key);

    static Orders orders(Tools tools) {
        return new Orders() {
            public Promise<Kind> order(Kind kind) { return tools.fail(new Tools.Text(kind.text())).map(text -> new Kind(text.text())); }
            public Promise<Kind> change(Change change) { return Promise.success(new Kind(Wording.describe(change))); }
            public Promise<Kind> all(Empty request) { return Promise.success(new Kind("admin orders")); }
            public Promise<Kind> one(Positive key) { return Promise.success(new Kind("order " + key.id())); }
        };
    }
}
