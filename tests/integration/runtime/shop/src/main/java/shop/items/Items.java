package shop.items;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/// A REST resource whose routes overlap. Each handler responds with its name and its parameters.
@Slice public interface Items {
    record Filter(Option<String> q, Option<Integer> limit) {}
    record Key(Long id) {}
    record Item(Long id, String name) {}
    record Label(Long id, String tag) {}
    record Handled(String text) {}

    Promise<Handled> list(Filter filter);
    Promise<Handled> get(Key key);
    Promise<Handled> reviews(Key key);
    Promise<Handled> create(Item item);
    Promise<Handled> purge(Item item);
    Promise<Handled> update(Item item);
    Promise<Handled> delete(Key key);
    Promise<Handled> untag(Label label);

    static Items items() {
        return new Items() {
            public Promise<Handled> list(Filter filter) { return say("list " + filter.q().or("all") + " " + filter.limit().or(10)); }
            public Promise<Handled> get(Key key) { return say("get " + key.id()); }
            public Promise<Handled> reviews(Key key) { return say("reviews " + key.id()); }
            public Promise<Handled> create(Item item) { return say("create " + item.name().length()); }
            public Promise<Handled> purge(Item item) { return say("admin purge"); }
            public Promise<Handled> update(Item item) { return say("update " + item.id()); }
            public Promise<Handled> delete(Key key) { return say("delete " + key.id()); }
            public Promise<Handled> untag(Label label) { return say("untag " + label.id() + " " + label.tag()); }

            private Promise<Handled> say(String text) { return Promise.success(new Handled(text)); }
        };
    }
}
