"""Runs the steps of `test_web.py`. It has the arguments of `local_cluster.py`."""

import http.client
import itertools
import json
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path += [
    str(Path(__file__).parents[2] / name)
    for name in ("integration/cluster", "integration/service", "support", "fakes")
]
import random_routes
import stacks
from attrs import evolve
from browser import browser
from identity_provider import IdentityProvider
from local_cluster import GATEWAY, WORK, Cluster, Node, log, main, read_artifact, read_definitions, run
from probe_slice import MANIFEST, read_jar, replace_constant, write_jar
from random_routes import OPEN_PREFIX, SEED
from real_cluster import CLI, try_cli
from service_cluster import BACKOFFICE_KEY, SECRETS
from web_requests import ALLOW_ORIGIN, EXCEPTIONS, ITEM, ORIGIN, OTHER_ORIGIN, Row, list_rows, preflight
from web_slices import JARS

KEYS = {"client": stacks.SECRETS["AETHER_CLIENT_KEY"], "admin": BACKOFFICE_KEY, "stranger": "unknown-key"}
GUARDED = [
    Row("GET /users/salaries", 403),
    Row("GET /users/bonuses", 403),
    Row("POST /items/purge", 403, body=ITEM),
    Row("GET /users/anna", 401, caller="nobody"),
    Row("GET /items", 401, caller="nobody"),
    Row("GET /items/7/reviews", 401, caller="nobody"),
    Row("DELETE /items/7", 401, caller="nobody"),
]


def connect(node: Node, port: int = 0) -> closing[http.client.HTTPConnection]:
    return closing(http.client.HTTPConnection(node.address, port or node.application_port, timeout=30))


class WebCluster(Cluster):
    """Three core nodes and a worker."""

    program = CLI

    def start(self) -> None:
        run("ip link set lo up")
        self.identity = IdentityProvider(GATEWAY, 443, WORK / "login.p12")
        worker = self.create_worker()
        for node in self.all_nodes:
            self.identity.connect(node.volumes, node.image_environment)
            node.definition = evolve(node.definition, deregistration_seconds=2)
        self.credentials = {caller: {"X-API-Key": key} for caller, key in KEYS.items()}
        if "jwks_url" in worker.settings["NODE_SETTINGS"]:
            claims = {"client": {}, "admin": {"role": "admin"}, "stranger": {"aud": "another"}}
            tokens = {
                caller: self.identity.issue(**{"iss": "login", "aud": "shop"} | each)
                for caller, each in claims.items()
            }
            self.credentials = {
                caller: {"Authorization": f"Bearer {each}"} for caller, each in tokens.items()
            }
        super().start()
        worker.start()
        self.wait_for_workers()

    @property
    def all_nodes(self) -> list[Node]:
        return self.nodes + self.workers

    def send(self, connection: http.client.HTTPConnection, row: Row) -> tuple[http.client.HTTPResponse, str]:
        headers = {**self.credentials.get(row.caller, {}), **row.headers}
        connection.request(*row.request.split(), row.body, headers)
        response = connection.getresponse()
        return response, response.read().decode()

    def use_cli(self, source: str = "") -> None:
        """Run the CLI from a directory with another release. Default: this one."""
        self.program = ["env", f"PYTHONPATH={source}", sys.executable, *CLI] if source else CLI

    def deploy_jars(self, application: str, jars: list[Path], *options: str) -> None:
        artifacts = list(map(read_artifact, jars))
        blueprint = self.options.logs / "blueprint.toml"
        slices = "".join(f'[[slices]]\nartifact = "{each}"\ninstances = 3\n' for each in artifacts)
        blueprint.write_text(
            f'id = "com.example:{application}:{artifacts[0].rpartition(":")[2]}"\n{slices}', "utf-8"
        )
        done = try_cli(
            self.nodes[0],
            "app",
            "deploy",
            *jars,
            blueprint,
            "--timeout",
            "600",
            *options,
            program=self.program,
        )
        done.check_returncode()

    def release(self, version: str = "1.0.0") -> None:
        """Deploy the shop. Version 2.0.0 moves a route with a role to a path that a parameter matched before."""
        jars = []
        for path in sorted(JARS.glob("*.jar")):
            files = read_jar(path)
            files[MANIFEST] = files[MANIFEST].replace(b":1.0.0", f":{version}".encode())
            if version == "2.0.0" and "users" in path.name:
                router, manifest = "shop/users/UsersRoutes.class", "META-INF/slice/Users.manifest"
                files[router] = replace_constant(files[router], "/users/salaries", "/users/bonuses")
                files[manifest] = files[manifest].replace(b"/salaries", b"/bonuses")
            jars.append(write_jar(self.options.logs / path.name, files))
        self.deploy_jars("shop", jars)
        self.wait_until_served("/users/me", "/echo/a", "/files", "/items/7")

    def wait_until_served(self, *paths: str) -> None:
        def serves(node: Node) -> bool:
            with suppress(OSError), connect(node) as connection:
                return all(self.send(connection, Row(f"GET {path}", 200))[0].status == 200 for path in paths)
            return False

        self.wait_for("every node serves", lambda: all(map(serves, self.all_nodes)))

    def check_table(self) -> None:
        """Send every request to every node on a kept connection."""
        problems, count = [], 0
        for node in self.all_nodes:
            with connect(node, node.application_port) as connection:
                for row in list_rows():
                    count += 1
                    problems += [
                        f"{node.id} {str(row)[:150]}: {each}" for each in self.check(connection, row)
                    ]
        log(f"{count} requests, {len(problems)} problems")
        assert not problems, "\n".join(problems)

    def check(self, connection: http.client.HTTPConnection, row: Row) -> Iterator[str]:
        try:
            response, text = self.send(connection, row)
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            yield repr(error)
            return
        yield from row.compare(response, text)
        if row in EXCEPTIONS and not self.is_logged(response.headers["X-Request-Id"]):
            yield "the log lacks its cause"

    def is_logged(self, request_id: str) -> bool:
        for _ in range(30):
            lines = (
                line
                for node in self.all_nodes
                for line in node.log.read_text("utf-8", "replace").splitlines()
            )
            if any(request_id in line and (" java." in line) for line in lines):
                return True
            time.sleep(1)
        return False

    def check_management_api(self) -> None:
        """Neither key opens it, or lets a page read it."""
        for node in self.all_nodes:
            with connect(node, int(node.settings["MANAGEMENT_PORT"])) as connection:
                for row in (
                    Row("GET /api/status", 401, caller="nobody", headers={"Origin": ORIGIN}),
                    preflight("/api/status", ORIGIN),
                ):
                    response, _ = self.send(connection, row)
                    assert (response.status, response.headers[ALLOW_ORIGIN]) == (401, None)

    def browse(self) -> None:
        """A page of a listed origin reads an open route, one with credentials, and an error. Another reads nothing."""
        pages = WORK / "pages"
        pages.mkdir()
        for origin in (ORIGIN, OTHER_ORIGIN):
            address = (GATEWAY, int(origin.rpartition(":")[2]))
            server = ThreadingHTTPServer(address, partial(SimpleHTTPRequestHandler, directory=pages))
            threading.Thread(target=server.serve_forever, daemon=True).start()
        with browser(pages) as page:

            def fetch(node: Node, path: str, **options: object) -> str:
                url = f"http://{node.address}:{node.application_port}{path}"
                read = "async r => `${r.status} ${r.headers.has('X-Request-Id')} ${await r.text()}`"
                return page.run(
                    f"fetch({json.dumps(url)}, {json.dumps(options)}).then({read}, error => error.name)"
                )

            client = self.credentials["client"] | {"Content-Type": "application/json"}
            page.open(ORIGIN).until(f"origin == '{ORIGIN}'")
            for node in self.all_nodes:
                assert fetch(node, "/items/7").startswith('200 true {"text":"get 7"}')
                assert (
                    fetch(node, "/items", method="PUT", headers=client, body=ITEM)
                    == '200 true {"text":"update 1"}'
                )
                assert fetch(node, "/users/salaries", headers=client).startswith("403 true {")
            page.open(OTHER_ORIGIN).until(f"origin == '{OTHER_ORIGIN}'")
            for node in self.all_nodes:
                assert fetch(node, "/items/7") == fetch(node, "/users/me", headers=client) == "TypeError"

    def roll(self, stack: str = "") -> None:
        """Replace the core nodes one at a time, and then the worker."""
        worker = stacks.read_worker(json.loads(Path(stack).read_bytes()), self.workers[0].id)
        for node, definition in zip(self.all_nodes, [*read_definitions(Path(stack)), worker], strict=True):
            self.replace(node, evolve(definition, deregistration_seconds=2))
        self.wait_until_served("/users/me")

    def watch(self) -> None:
        """From now on, keep sending every node requests that lack the credentials for their routes."""
        self.outcomes = Counter()
        for node in self.all_nodes:
            threading.Thread(target=self.keep_asking, args=[node], daemon=True).start()

    def keep_asking(self, node: Node) -> None:
        for row in itertools.cycle(GUARDED):
            time.sleep(0.1)
            # A container keeps its environment, and each one has a new address.
            containers = node.containers
            with suppress(OSError, http.client.HTTPException), connect(node) as connection:
                response, text = self.send(connection, row)
                if node.containers is containers:
                    is_upgraded = "AETHER_INFRA_BUNDLE_URL" in containers[0].environment
                    self.outcomes[is_upgraded, judge(row, response.status, text)] += 1

    def expect_no_breach(self) -> None:
        log(f"by whether the node has upgraded: {dict(self.outcomes)}")
        assert self.outcomes[True, "denied"]
        assert self.outcomes[False, "denied"]
        assert not {outcome for _, outcome in self.outcomes} & {"skipped role", "no key"}

    def deploy_random(self) -> None:
        self.routes = random_routes.generate_routes(SEED)
        self.deploy_jars("routes", sorted(self.options.logs.glob("routes/target/routes-[a-z]*-1.0.0.jar")))

    def ask_random(self, node: Node) -> Iterator[tuple]:
        """Yield each request with the routes that it is meant for, the right responses, and the node's."""
        with connect(node) as connection:
            for method, path in itertools.product(random_routes.METHODS, random_routes.generate_paths(SEED)):
                own = [each for each in self.routes if each.segments[0] == path.split("/")[1]]
                selected = random_routes.select(own, method, path)
                for caller in ("nobody", "client", "admin") if selected else ("client",):
                    row = Row(f"{method} {path}", 0, caller=caller)
                    response, text = self.send(connection, row)
                    got = (response.status, json.loads(text)["text"] if response.status == 200 else "")
                    yield row, selected, got

    def compare_with_reference(self) -> None:
        for node in self.all_nodes:
            results = list(self.ask_random(node))
            wrong = [(row, got) for row, selected, got in results if got not in list_right(row, selected)]
            log(f"{node.id}: {len(wrong)} of {len(results)} differ; {Counter(got[0] for *_, got in results)}")
            assert not wrong, wrong[:20]


def list_right(row: Row, selected: list) -> list[tuple[int, str]]:
    path = row.request.split()[1]
    return random_routes.list_responses(selected, f"{path}/", row.caller, OPEN_PREFIX)


def judge(row: Row, status: int, text: str) -> str:
    if status != 200:
        return "denied"
    if row.caller == "nobody":
        return "no key"
    return "skipped role" if "admin " in text else "another route"


if __name__ == "__main__":
    stacks.SECRETS["AETHER_API_KEYS"] = SECRETS["AETHER_API_KEYS"]
    main(WebCluster)
