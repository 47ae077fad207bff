package shop.users;

import org.pragmatica.aether.http.handler.security.SecurityContextHolder;
import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

/// Literal paths beside a parameter.
@Slice public interface Users {
    record Login(String name) {}
    record Empty() {}
    record Handled(String text) {}

    Promise<Handled> find(Login login);
    Promise<Handled> me(Empty request);
    Promise<Handled> salaries(Empty request);

    static Users users() {
        return new Users() {
            public Promise<Handled> find(Login login) { return say("find " + login.name()); }
            public Promise<Handled> me(Empty request) { return say("me " + SecurityContextHolder.isAuthenticated()); }
            public Promise<Handled> salaries(Empty request) { return say("admin salaries " + SecurityContextHolder.currentContext().map(caller -> caller.hasRole("admin")).or(false)); }

            private Promise<Handled> say(String text) { return Promise.success(new Handled(text)); }
        };
    }
}
