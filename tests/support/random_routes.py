"""Seeded random sets of routes, the slices that serve them, and a plain router to compare a node with."""

import itertools
import random
from collections.abc import Iterator, Sequence
from pathlib import Path
from urllib.parse import unquote

from web_slices import build_project

from aether_infra.applications.declared_routes import DeclaredRoute

SEED = 1
OPEN_PREFIX = "/s1/"
"""The set that the cluster lists as public."""
LITERALS = ("b", "m")
VALUES = (*LITERALS, "z", "a")
"""A parameter's value can sort before or after a literal, which matters to Aether's own search."""
METHODS = ("GET", "DELETE")
POLICIES = ("public", "authenticated", "role:admin")
"""In the order of their strictness."""
SLICES = ("First", "Second", "Third")
SETS = 24
MAX_DEPTH = 3
TYPES = """package routes.shared;
public interface Types {
    record Zero() {}
    record One(String p0) {}
    record Two(String p0, String p1) {}
    record Three(String p0, String p1, String p2) {}
    record Handled(String text) {}
}
"""


def generate_routes(seed: int) -> list[DeclaredRoute]:
    """Each set has a prefix of its own, and its routes are in one slice or in several."""
    chance = random.Random(seed)  # noqa: S311 - test data
    routes = []
    for number in range(SETS):
        slices = chance.sample(SLICES, chance.randint(1, 2))
        for _ in range(chance.randint(2, 8)):
            names = (f"{{p{index}}}" for index in itertools.count())
            segments = chance.choices([*LITERALS, "", ""], k=chance.randint(0, MAX_DEPTH))
            template = "/".join([f"/s{number}", *(each or next(names) for each in segments)])
            method = chance.choices(METHODS, [4, 1])[0]
            handler = f"{chance.choice('abcdef')}{len(routes)}"
            routes.append(
                DeclaredRoute(method, template, chance.choice(POLICIES), chance.choice(slices), handler)
            )
    return routes


def generate_paths(seed: int) -> Iterator[str]:
    """Every short path of each set, and some in another spelling."""
    chance = random.Random(seed)  # noqa: S311 - test data
    for number, depth in itertools.product(range(SETS), range(MAX_DEPTH + 1)):
        for segments in itertools.product(VALUES if depth < MAX_DEPTH else VALUES[:3], repeat=depth):
            path = "/".join([f"/s{number}", *segments])
            yield path
            if segments and chance.random() < 0.2:
                yield chance.choice(
                    [f"{path}/", f"{path}/z/z", f"{path}%2Fb", f"{path}%20", path.replace("b", "%62")]
                )


def build_slices(routes: Sequence[DeclaredRoute], directory: Path) -> list[Path]:
    """Each handler responds with its name and its parameters."""
    files = {"src/main/java/routes/shared/Types.java": TYPES}
    for name in dict.fromkeys(route.slice for route in routes):
        own = [route for route in routes if route.slice == name]
        lines = (f'{each.handler} = ["{each.method} {each.template}", "{each.policy}"]\n' for each in own)
        files[f"src/main/resources/routes/{name.lower()}/routes.toml"] = "[routes]\n" + "".join(lines)
        files[f"src/main/java/routes/{name.lower()}/{name}.java"] = render_slice(name, own)
    return build_project("routes", directory, files)


def render_slice(name: str, routes: Sequence[DeclaredRoute]) -> str:
    declarations, bodies = "", ""
    for route in routes:
        count = route.template.count("{")
        signature = (
            f"Promise<Types.Handled> {route.handler}(Types.{('Zero', 'One', 'Two', 'Three')[count]} request)"
        )
        text = "".join(f' + "," + request.p{index}()' for index in range(count))
        declarations += f"{signature};\n"
        bodies += (
            f'public {signature} {{ return Promise.success(new Types.Handled("{route.handler}"{text})); }}\n'
        )
    return f"""package routes.{name.lower()};
        import org.pragmatica.lang.Promise;
        import routes.shared.Types;
        @org.pragmatica.aether.slice.annotation.Slice public interface {name} {{
            {declarations}
            static {name} {name.lower()}() {{ return new {name}() {{ {bodies} }}; }}
        }}"""


def split(path: str) -> list[str]:
    return [unquote(each) for each in path.split("/") if each]


def select(routes: Sequence[DeclaredRoute], method: str, path: str) -> list[DeclaredRoute]:
    """The routes that may handle a request. There are several only if they are equal."""
    segments = split(path)
    found = [each for each in routes if each.method == method and len(split(each.template)) == len(segments)]
    for index, segment in enumerate(segments):
        found = [
            each
            for each in found
            if split(each.template)[index] == segment or "{" in split(each.template)[index]
        ]
    for index, segment in enumerate(segments):
        found = [each for each in found if split(each.template)[index] == segment] or found
    strictest = max((each.policy for each in found), key=POLICIES.index, default=None)
    return [each for each in found if each.policy == strictest]


def list_responses(
    selected: Sequence[DeclaredRoute], path: str, caller: str, open_prefix: str
) -> list[tuple[int, str]]:
    """The right statuses, each with what the handler says."""
    policy = selected[0].policy if selected else ""
    if caller == "nobody" and not (policy == "public" and path.startswith(open_prefix)):
        return [(401, "")]
    if not selected:
        return [(404, "")]
    if policy == "role:admin" and caller != "admin":
        return [(403, "")]
    values = [
        value for part, value in zip(split(selected[0].template), split(path), strict=True) if "{" in part
    ]
    return [(200, ",".join([each.handler, *values])) for each in selected]
