package teams.members;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/// The handler `find` gets its parameters swapped. The other routes are right.
@Slice public interface Members {
    record Member(String name, String team) {}
    record Query(String team, Option<String> role) {}
    record Change(String name, String team) {}
    record Text(String text) {}

    Promise<Text> find(Member member);
    Promise<Text> list(Query query);
    Promise<Text> add(Change change);

    static Members members() {
        return new Members() {
            public Promise<Text> find(Member member) { return Promise.success(new Text(member.name() + " in " + member.team())); }
            public Promise<Text> list(Query query) { return Promise.success(new Text(query.team())); }
            public Promise<Text> add(Change change) { return Promise.success(new Text(change.name() + " in " + change.team())); }
        };
    }
}
