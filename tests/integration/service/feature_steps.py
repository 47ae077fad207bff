"""The steps that check the table of Aether's features, and the table of API keys."""

import json
import time
import tomllib

import stacks
from local_cluster import OPERATOR_KEY, Node
from service_cluster import BACKOFFICE_KEY, NO_RESPONSE, ServiceCluster, expect

from aether_infra.applications.jars import Blueprint, repository_path

GATEWAY = ("gateway", "receiver")


class FeatureSteps(ServiceCluster):
    def manage(self, request: str, key: str, body: str | None = None, **headers: str) -> tuple[int, str]:
        port = int(self.nodes[0].settings["MANAGEMENT_PORT"])
        return self.send(request, body, headers={"X-API-Key": key, **headers}, port=port)

    def routes(self) -> None:
        expect(self.deploy_slices("gateway", *GATEWAY), 0)
        expect(self.send("GET /open/a"), 200, '{"text":"a"}')
        expect(self.send("GET /open/a", headers={"X-API-Key": "unknown"}), 403)
        # By default, neither a route that is declared public nor a preflight is open.
        expect(self.send("GET /open/a", headers={}), 401)
        preflight = {"Origin": "https://shop.example.com", "Access-Control-Request-Method": "GET"}
        expect(self.send("OPTIONS /open/a", headers=preflight), 401)

    def roles(self) -> None:
        expect(self.send("GET /restricted/a"), 403)
        expect(self.send("GET /restricted/a", headers={"X-API-Key": BACKOFFICE_KEY}), 200)

    def websockets(self) -> None:
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}
        upgrade["Sec-WebSocket-Key"] = "dGhlIHNhbXBsZSBub25jZQ=="
        expect(self.manage("GET /ws/status", OPERATOR_KEY, **upgrade), NO_RESPONSE)

    def calls(self) -> None:
        self.assert_rejected("caller", "slice-deps.properties")
        for _ in range(6):  # Calls go to each node in turn.
            expect(self.send("GET /call/500000"), 200, '"500000"')

    def events(self) -> None:
        expect(self.send("POST /publish", '{"text": "order 1"}'), 200)
        self.wait_for("event received", lambda: "received the event order 1" in self.read_logs())

    def jdk_client(self) -> None:
        expect(self.send("POST /fetch", json.dumps({"text": self.identity.url})), 200, "RS256")

    def assert_rejected(self, name: str, reason: str) -> None:
        """An update that adds a slice changes nothing."""
        outcome = self.deploy_slices("gateway", *GATEWAY, name)
        expect(outcome, 2, reason)
        assert "Stopping" not in outcome[1]
        expect(self.send("GET /open/a"), 200)

    def http_client(self) -> None:
        self.assert_rejected("outbound", "has no HttpClient")
        expect(self.deploy_slices("trial", "outbound"), 1, "org.pragmatica.aether.resource.http.HttpClient")

    def interceptors(self) -> None:
        self.assert_rejected("intercepted", "has no MethodInterceptor")
        expect(self.deploy_slices("trial", "intercepted"), 1, "org.pragmatica.aether.slice.MethodInterceptor")

    def stream_publishers(self) -> None:
        self.assert_rejected("streaming", "has no StreamPublisher")
        expect(self.deploy_slices("trial", "streaming"), 1, "StreamPartitionManager")

    def blueprint_tables(self) -> None:
        self.assert_rejected("unconfigured", 'no table "database.archive"')
        table = b'[database.archive]\nasync_url = "postgresql://db.example.com/shop"\n'
        self.deploy_unchecked("unconfigured", {"META-INF/resources.toml": table})
        self.wait_for("the slice fails", lambda: "not found: database.archive" in self.read_logs())

    def deploy_unchecked(self, name: str, files: dict[str, bytes]) -> None:
        """Deploy a slice through Aether's API, for which the operator key is enough."""
        artifact = f"com.example:demo-{name}:1.0.0"
        blueprint = Blueprint(f"com.example:{name}:1.0.0", {}, files).with_slices({artifact: len(self.nodes)})
        node, key = self.nodes[0], stacks.SECRETS["AETHER_API_KEY"]
        for id_, content in ((artifact, self.find_jar(name).read_bytes()), (blueprint.id, blueprint.jar)):
            node.get(f"/repository/{repository_path(id_)}", key=key, change=content)
        expect(self.manage("POST /api/blueprint/deploy", key, json.dumps({"artifact": blueprint.id})), 200)

    def keys(self) -> None:
        client, operator = stacks.SECRETS["AETHER_CLIENT_KEY"], stacks.SECRETS["AETHER_API_KEY"]
        setting = '{"key": "test.written", "value": "1"}'
        expect(self.manage("GET /api/config", client), 200, "db.example.com")
        assert "quoted" not in self.manage("GET /api/config", client)[1], "the password is visible"
        jar = f"/repository/{repository_path('com.example:demo-gateway:1.0.0')}"
        expect(self.manage(f"GET {jar}", client), 200, "Gateway.class")
        expect(self.manage(f"PUT {jar}", client, "code"), 403)
        expect(self.manage("POST /api/config", client, setting), 403)
        expect(self.manage("POST /api/config", operator, setting), 200)
        expect(self.manage("DELETE /api/blueprint/com.example:gateway:1.0.0", operator), 403)

    def replace_client_key(self) -> None:
        """During the next rolling update, old and new nodes reject each other's client key."""
        stacks.SECRETS["AETHER_CLIENT_KEY"] = "new-client-key"

    def create_stream(self) -> None:
        expect(self.manage("POST /api/streams", OPERATOR_KEY, '{"name": "audit", "partitions": 1}'), 200)
        assert list(map(has_stream, self.nodes)) == [True, False, False]

    def api_streams(self) -> None:
        """Run this after `create_stream` and a rolling update."""
        assert not any(map(has_stream, self.nodes))

    def jwt(self) -> None:
        settings = tomllib.loads(self.nodes[0].settings["NODE_SETTINGS"])["app-http"]
        own = {"iss": settings["issuer"], "aud": settings["audience"]}
        self.token = self.identity.issue(**own)
        self.wait_for("the token is accepted", lambda: self.send("GET /open/a")[0] == 200)
        for path, claims, status in (
            ("open", {"aud": "another-application"}, 403),
            ("open", {"iss": "https://another.example.com"}, 403),
            ("open", {"exp": 1}, 401),
            ("open", {"nbf": int(time.time()) + 1800}, 401),
            ("restricted", {"role": "admin"}, 200),
            ("restricted", {"role": ["admin", "user"]}, 200),
            ("restricted", {"role": ["sales,admin,east"]}, 403),
        ):
            headers = {"Authorization": f"Bearer {self.identity.issue(**own | claims)}"}
            expect(self.send(f"GET /{path}/a", headers=headers), status)

    def large_messages(self) -> None:
        assert [self.send("GET /call/1100000")[0] for _ in range(6)] == [200] * 6
        assert "frame length exceeds" not in self.read_logs()
        self.wait_for("writes work", self.accepts_writes)

    def schedules(self) -> None:
        """This stops the consensus, so it comes last."""
        self.assert_rejected("timer", "has a scheduled task")
        self.deploy_unchecked("timer", {})
        self.wait_for("the task cannot be stored", lambda: "ExecutionMode" in self.read_logs())
        assert not self.accepts_writes()


def has_stream(node: Node) -> bool:
    return "audit" in [stream["name"] for stream in node.get("/api/streams")[1].get("streams", [])]
