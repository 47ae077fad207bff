package shop.legacy;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// A slice without routes.toml: see LegacyRoutes.
@Slice public interface Legacy {
    record Note(String text) {}

    Promise<Note> repeat(Note note);

    static Legacy legacy() {
        return Promise::success;
    }
}
