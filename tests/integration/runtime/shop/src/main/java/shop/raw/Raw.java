package shop.raw;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// A slice without routes.toml: see RawRoutes.
@Slice public interface Raw {
    record Note(String text) {}

    Promise<Note> repeat(Note note);

    static Raw raw() {
        return Promise::success;
    }
}
