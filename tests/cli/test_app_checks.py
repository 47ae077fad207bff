"""What `app deploy` says about routes, builds and scripts, against fake nodes. Maven has built the JARs in `SHOP`."""

import io
import json
import re
import tomllib
import zipfile
from contextlib import nullcontext
from pathlib import Path

import application_api
import pytest
from attrs import evolve
from library_jars import read_files

from aether_infra.applications import instance_control, session, strategies
from aether_infra.applications.forwarding_workers import PROBLEM, UPGRADE_STEP
from aether_infra.applications.jars import BLUEPRINT, MANIFEST, RESOURCES, Blueprint
from aether_infra.applications.unrepaired_nodes import OFF_PROBLEM, OUTDATED_PROBLEM
from aether_infra.cli import app, app_backup
from aether_infra.cli.connection_options import Connection
from aether_infra.cli.main import run
from aether_infra.clouds import load_config
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.cluster.jvm_report import format_repaired
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi

SHOP = Path(__file__).parents[1] / "applications/shop"
JOINED_AT = 7000
INCOMPLETE = "[service=absent][web=applied carriers=ok][repairs=applied heap=1536]"
ALLOW = "--allow-defects"
CREATE = "create POST /items/ authenticated"
PURGE = "purge POST /items/purge role:admin"
TOKENS = {"app-http.security_mode": "jwt", "app-http.jwks_url": "https://example.com"}


def zip_files(files: dict[str, bytes]) -> bytes:
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
        for name, content in files.items():
            jar.writestr(zipfile.ZipInfo(name), content)
    return buffer.getvalue()


class Cluster(application_api.Cluster):
    url = ""
    workers: tuple[str, ...] = ()
    absent = ""
    failing_download = ""
    """The end of a path whose next download fails."""

    def answer(self, method, path, body):
        if method == "GET" and self.failing_download and path.endswith(self.failing_download):
            self.failing_download = ""
            raise application_api.RefusedError("Operation timed out")
        if path == "/api/nodes/lifecycle":
            return [
                {"nodeId": node, "state": "ON_DUTY", "updatedAt": JOINED_AT}
                for node in application_api.NODES
                if node != self.absent
            ]
        if path == "/api/node/routes":
            methods = ("GET", "POST", "PUT") if self.loaded else ()
            return {
                "routes": [{"method": each, "path": "/", "nodes": application_api.NODES} for each in methods]
            }
        found = super().answer(method, path, body)
        if path == "/api/status":
            present = [each for each in found["cluster"]["nodes"] if each["id"] != self.absent]
            found["cluster"]["nodes"] = present + [{"id": each} for each in self.workers]
        return found

    def report(self, text):
        self.config |= {
            f"aether-infra.archives.{node}": f"{JOINED_AT} {text}" for node in application_api.NODES
        }

    def app(self, *arguments):
        return run(["app", *arguments, "--url", self.url])

    def deploy_jars(self, name, version, jars, *options, scripts=None, resources=""):
        files = {f"schema/{path}.sql": text.encode() for path, text in (scripts or {}).items()}
        files |= {RESOURCES: resources.encode()} if resources else {}
        blueprint = Blueprint(f"com.example:{name}:{version}", {}, files)
        Path("blueprint.jar").write_bytes(
            blueprint.with_slices({f"com.example:{each}:{version}": 3 for each in jars}).jar
        )
        for each, content in jars.items():
            Path(f"{each}.jar").write_bytes(content)
        return self.app("deploy", "blueprint.jar", *(f"{each}.jar" for each in jars), *options)

    def release(self, version, routes, *options, name="shop", **files_of_blueprint):
        """Deploy one slice, whose routes are like `HANDLER METHOD TEMPLATE POLICY`."""
        descriptor = "".join(
            f"route.{number}.{key}={value}\n"
            for number, route in enumerate(routes)
            for key, value in zip(("handler", "method", "path", "security"), route.split(), strict=False)
        )
        files = {
            "META-INF/MANIFEST.MF": f"Slice-Artifact: com.example:{name}-web:{version}\nSlice-Class: web.Factory\n",
            "META-INF/slice/Web.manifest": descriptor,
            "META-INF/services/org.pragmatica.aether.http.adapter.SliceRouterFactory": "web.Routes",
        }
        jar = zip_files({path: text.replace("role:", "role\\:").encode() for path, text in files.items()})
        return self.deploy_jars(name, version, {f"{name}-web": jar}, *options, **files_of_blueprint)


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(instance_control, "SETTLE_SECONDS", 1)
    monkeypatch.setattr(strategies, "PUBLISH_SECONDS", 0)
    fake = Cluster({"admin-key": "ADMIN"}, storage="ok")
    fake.report(format_repaired(1536))
    with application_api.serve(fake) as fake.url:
        yield fake


@pytest.mark.parametrize(
    ("keys", "node"),
    [
        pytest.param({"archives.node-2": f"{JOINED_AT} {INCOMPLETE}"}, "node-2", id="an archive is missing"),
        pytest.param({"archives.node-2": "", "probe.node-2": "128"}, "node-2", id="a Droplet"),
        pytest.param({"worker.w": "10.0.0.7 serving 0;;;"}, "w", id="a worker on a Droplet"),
    ],
)
def test_an_outdated_node_stops_a_release_until_it_is_upgraded(cluster, capsys, keys, node):
    cluster.config |= {f"aether-infra.{key}": value for key, value in keys.items()}
    before = dict(cluster.config)
    assert cluster.release("1.0.0", [CREATE]) == 1
    errors = capsys.readouterr().err
    assert f"{OUTDATED_PROBLEM}: {node}\nDeploy the cluster with this version of Aether Infra." in errors
    assert "On Droplets and Oracle Cloud VMs, then replace the VMs" in errors
    assert (cluster.config, cluster.jars, cluster.blueprints) == (before, {}, {})

    cluster.report(format_repaired(1536))
    cluster.config.pop("aether-infra.worker.w", None)  # Its successor has another id.
    assert cluster.release("1.0.0", [CREATE, PURGE]) == 0
    assert "repairs" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("report", "probe", "absent"),
    [
        pytest.param("", "127", "", id="it has just started"),
        pytest.param(f"1 {INCOMPLETE}", "1", "", id="it has just been upgraded"),
        pytest.param(f"{JOINED_AT} {INCOMPLETE}", "999", "node-3", id="it is down"),
        pytest.param("", "999", "node-3", id="it is down and has never reported"),
    ],
)
def test_a_core_node_without_a_current_report_stops_no_release(cluster, report, probe, absent):
    cluster.config |= {"aether-infra.archives.node-3": report, "aether-infra.probe.node-3": probe}
    cluster.absent = absent
    assert cluster.release("1.0.0", [CREATE, PURGE]) == 0


def test_outdated_nodes_stop_no_recovery(cluster):
    for version in ("1.0.0", "1.1.0"):
        assert cluster.release(version, [CREATE], "--stop-first") == 0
    cluster.report(INCOMPLETE)
    for command in ("backup b.tgz", "rollback shop", "delete shop --yes", "restore b.tgz --yes"):
        assert cluster.app(*command.split()) == 0
    assert "com.example:shop-web:1.1.0" in cluster.loaded


def test_a_release_only_warns_if_the_repairs_are_off(cluster, capsys):
    cluster.report("[repairs=off heap=1536]")
    assert cluster.release("1.0.0", [CREATE, PURGE]) == 0
    assert capsys.readouterr().err.count(f"warning: node-1, node-2, node-3: {OFF_PROBLEM}") == 1


def test_a_handwritten_router_is_named(cluster, capsys):
    assert cluster.release("1.0.0", [], name="hooks") == 0
    output = capsys.readouterr()
    assert "cannot list the routes of com.example:hooks-web:1.0.0 or tell who can call them" in output.err
    assert "without HTTP routes" not in output.out


@pytest.mark.parametrize(
    "command",
    ["deploy blueprint.jar shop-web.jar", "rollback shop", "delete shop --yes", "restore backup.tgz --yes"],
)
def test_a_forwarding_worker_stops_a_change_until_it_is_gone(cluster, capsys, command):
    for version in ("1.0.0", "1.1.0"):
        assert cluster.release(version, [CREATE], "--stop-first") == 0
    cluster.workers = ("worker-1",)
    assert cluster.app("backup", "backup.tgz") == 0
    before = (dict(cluster.config), dict(cluster.jars), dict(cluster.blueprints))
    capsys.readouterr()
    assert cluster.app(*command.split()) == 1
    assert f"a change of the applications: worker-1\n{UPGRADE_STEP}" in capsys.readouterr().err
    assert (cluster.config, cluster.jars, cluster.blueprints) == before
    assert run(["status", "--url", cluster.url]) == 0
    assert f"warning: worker-1: {PROBLEM}. {UPGRADE_STEP}" in capsys.readouterr().err

    cluster.workers = ()  # The deployment has replaced it with a worker that no core node lists.
    assert run(["status", "--url", cluster.url]) == 0
    assert cluster.app(*command.split()) == 0
    assert UPGRADE_STEP not in capsys.readouterr().err


def test_a_retired_core_node_is_not_a_forwarding_worker(cluster):
    cluster.workers = ("node-4", "aether-node-5")
    assert cluster.release("1.0.0", [CREATE]) == 0


ENDPOINTS = '[database]\nhost = "d"\n[endpoints.payments]\nhost = "p"\n[endpoints.mail]\nport = 25\n'
LACKED = "has [endpoints.payments], [endpoints.mail] in its resources.toml, which workers do not get"


def use_state(cluster, monkeypatch, *, has_workers):
    """Let the commands know the cluster's Terraform state, as they do without `--url`."""
    deployed = DeployedCluster(
        name="shop", cloud="aws", compute="ec2", release=DEFAULT_RELEASE, core_nodes=3, management_port=8080
    )
    deployed = evolve(deployed, outputs={"runtime": {"worker_mode": "standalone"} if has_workers else {}})
    connection = Connection(ManagementApi.connect(cluster.url, "admin-key"), deployed)
    for module in (app, app_backup):
        monkeypatch.setattr(module, "connect", lambda *_, **__: nullcontext(connection))


@pytest.mark.parametrize(
    "text",
    [ENDPOINTS, 'endpoints.payments.host = "p"\nendpoints.mail.port = 25', f"{ENDPOINTS}port = 26\n"],
    ids=["tables", "dotted keys", "invalid TOML"],
)
def test_endpoint_tables_are_rejected_until_they_move_to_the_nodes(cluster, monkeypatch, capsys, text):
    use_state(cluster, monkeypatch, has_workers=True)
    assert cluster.release("1.0.0", [CREATE], resources=text) == 2
    errors = capsys.readouterr().err
    assert f"blueprint.jar: {LACKED}" in errors
    assert "move these tables to aether.toml" in errors
    assert (cluster.jars, cluster.blueprints, cluster.config.get("aether-infra.desired")) == ({}, {}, None)

    Path("aether.toml").write_text(
        '[cloud]\nworker_mode = "standalone"\n[cloud.aws]\nregion = "us-west-2"\n'
        '[endpoints.payments]\nhost = "p"\n',
        "utf-8",
    )
    config = load_config(Path("aether.toml"))
    settings = config.aether_cluster(config.section("aws")).environment("peers", "worker-1")["NODE_SETTINGS"]
    assert tomllib.loads(settings)["endpoints"] == {"payments": {"host": "p"}}
    assert (
        cluster.release("1.0.0", [CREATE], resources='[database]\nhost = "d"\n# [endpoints.payments]\n') == 0
    )


def test_with_a_url_endpoint_tables_are_rejected_once_a_worker_has_reported(cluster, capsys):
    assert cluster.release("1.0.0", [CREATE], resources=ENDPOINTS) == 0
    assert f"warning: blueprint.jar {LACKED}. If the cluster can have workers" in capsys.readouterr().err
    cluster.config["aether-infra.worker.w"] = f"10.0.0.7 serving 0;;;{format_repaired(1536)}"
    assert cluster.release("1.1.0", [CREATE], resources=ENDPOINTS) == 2


def test_endpoint_tables_need_no_change_without_workers_and_never_block_a_recovery(
    cluster, monkeypatch, capsys
):
    use_state(cluster, monkeypatch, has_workers=False)
    assert cluster.release("1.0.0", [CREATE], resources=ENDPOINTS) == 0
    assert cluster.app("backup", "backup.tgz") == 0
    assert cluster.release("1.1.0", [CREATE], "--stop-first") == 0
    assert "endpoints" not in capsys.readouterr().err
    use_state(cluster, monkeypatch, has_workers=True)
    for command in ("rollback shop", "restore backup.tgz --yes"):
        assert cluster.app(*command.split(), "--stop-first") == 0
        assert f"warning: com.example:shop:1.0.0: {LACKED}" in capsys.readouterr().err


MIXED = [
    "a GET /open/{id} public",
    "b GET /unlisted public",
    "c GET /listed authenticated",
    "d GET /admin role:admin",
    "e GET /staff role:staff",
]
LIST = {"infra.public.routes": "GET /open/{x},* /listed,GET /admin/*"}


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, "authenticated authenticated authenticated role role"),
        (LIST, "anyone authenticated authenticated role role"),
        (LIST | TOKENS, "anyone authenticated authenticated role role"),
        ({"app-http.security_mode": "jwt"}, "unknown unknown unknown unknown unknown"),
        ({"app-http.security_mode": "none"}, "anyone anyone nobody nobody nobody"),
        ({"infra.public.routes": "nonsense"}, "unknown unknown unknown unknown unknown"),
    ],
)
def test_access_follows_the_jar_and_the_settings_of_the_node(cluster, capsys, settings, expected):
    cluster.settings |= settings
    assert cluster.release("1.0.0", MIXED, "--json") == 0
    output = capsys.readouterr()
    routes = json.loads(output.out)["routes"]
    assert [each["access"] for each in routes] == expected.split()
    assert [each["policy"] for each in routes] == [each.split()[-1] for each in MIXED]
    assert ("cannot tell who can call" in output.err) == ("unknown" in expected)


def test_routes_are_grouped_by_their_callers(cluster, capsys):
    cluster.settings |= LIST | TOKENS
    assert cluster.release("1.0.0", [*MIXED[:4], "old GET /old"]) == 0
    output = capsys.readouterr()
    assert output.out.splitlines()[1:] == [
        "Callers: anyone",
        "  GET /open/{id}",
        "Callers: any token",
        "  GET /unlisted",
        "  GET /listed",
        "Callers: any token with the role admin",
        "  GET /admin",
        "Callers: unknown",
        "  GET /old",
    ]
    assert "needs a token unless cloud.public_routes lists it" in output.err
    assert "cannot tell who can call" in output.err


def test_an_override_that_hides_a_setting_makes_the_access_unknown(cluster, capsys):
    cluster.config["app-http.security_mode"] = "api-key"
    assert cluster.release("1.0.0", MIXED[:1]) == 0
    errors = capsys.readouterr().err
    assert "cannot tell who can call the routes: the dynamic configuration hides" in errors
    assert "every route needs" not in errors


def read_shop(*names: str) -> dict[str, bytes]:
    return {f"shop-{name}": (SHOP / f"shop-{name}-1.0.0.jar").read_bytes() for name in names}


def test_a_slice_that_lacks_a_class_is_rejected(cluster, capsys):
    assert cluster.deploy_jars("shop", "1.0.0", read_shop("stock")) == 2
    errors = capsys.readouterr().err
    missing = re.findall(r"shop-stock.jar: lacks the class com.example.shop.([\w.]+), which", errors)
    assert missing == ["shared.text.Slug", "stock.Furniture", "stock.Line", "stock.Scale", "stock.Words"]
    assert "such as com.example.shop.stock.internal, or directly into com.example.shop.shared if" in errors
    assert not cluster.jars


def read_orders_without_put() -> dict[str, bytes]:
    files = read_files(read_shop("orders")["shop-orders"])
    descriptor = "META-INF/slice/Orders.manifest"
    return files | {descriptor: re.sub(rb"route\.\d\.method=PUT", b"", files[descriptor])}


def test_slices_that_work_get_only_warnings(cluster, capsys):
    jars = read_shop("front") | {"shop-orders": zip_files(read_orders_without_put())}
    assert cluster.deploy_jars("shop", "1.0.0", jars) == 0
    output = capsys.readouterr()
    assert re.findall(r"lacks the class ([\w.]+)", output.err) == ["com.example.shop.tools.Csv"]
    assert "GET /orders/größe/{text}" in output.out


def test_discarded_parameters_reject_a_release_unless_they_already_run(cluster, capsys):
    jars = read_shop("orders")
    problem = "PUT /orders/{id:Long}: its handler gets only the body, because Aether discards the parameters"
    assert cluster.deploy_jars("shop", "1.0.0", jars) == 2
    assert f"{problem} (id, notify, reason)" in capsys.readouterr().err
    assert not cluster.jars
    assert cluster.deploy_jars("shop", "1.0.0", jars, ALLOW) == 0
    capsys.readouterr()
    assert (
        cluster.deploy_jars("shop", "1.1.0", {"shop-orders": with_version(jars["shop-orders"], "1.1.0")}) == 0
    )
    assert f"warning: {problem}" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("library", "is_stored", "code", "names_class"),
    [
        ("com.example:texts:1.0.0", True, 0, False),
        ("com.example:texts:1.0.0", False, 0, True),
        ("org.postgresql:postgresql:42.7.0", False, 2, True),
    ],
)
def test_a_shared_library_can_provide_a_class(cluster, capsys, library, is_stored, code, names_class):
    files = read_orders_without_put()
    texts = "com/example/shop/orders/internal/Texts.class"
    if is_stored:
        cluster.jars[library] = zip_files({texts: files[texts]})
    del files[texts]
    files["META-INF/dependencies/com.example.shop.orders.OrdersFactory"] = f"[shared]\n{library}\n".encode()
    assert cluster.deploy_jars("shop", "1.0.0", {"shop-orders": zip_files(files)}) == code
    assert ("internal.Texts" in capsys.readouterr().err) == names_class


def with_version(jar: bytes, version: str) -> bytes:
    files = read_files(jar)
    files[MANIFEST] = files[MANIFEST].replace(b":1.0.0\r", f":{version}\r".encode())
    return zip_files(files)


def test_a_class_from_an_unrelated_package_is_missed_too(cluster, capsys):
    assert cluster.deploy_jars("shop", "1.0.0", read_shop("labels")) == 2
    assert re.findall(r"lacks the class (.*?), which", capsys.readouterr().err) == ["util.Names"]


@pytest.mark.parametrize(
    ("library", "warns"), [("com.acme:names:1.0.0", True), ("util.names:all:1.0.0", False)]
)
def test_any_library_may_provide_a_class_from_an_unrelated_package(cluster, capsys, library, warns):
    files = read_files(read_shop("labels")["shop-labels"])
    files["META-INF/dependencies/com.example.shop.labels.LabelsFactory"] = f"[shared]\n{library}\n".encode()
    assert cluster.deploy_jars("shop", "1.0.0", {"shop-labels": zip_files(files)}) == 0
    assert (f"unless it comes with {library}" in capsys.readouterr().err) == warns


def test_parameters_whose_names_and_positions_disagree_are_rejected(cluster, capsys):
    assert cluster.deploy_jars("shop", "1.0.0", read_shop("teams")) == 2
    errors = capsys.readouterr().err
    assert sorted(re.findall(r"(?m)^(warning:| ) (\w+ /\w+).*: its handler gets (.*), because", errors)) == [
        (" ", "DELETE /teams", "teamId as Membership.userId and userId as Membership.teamId"),
        (" ", "GET /members", "team_id as Membership.userId and user_id as Membership.teamId"),
        (" ", "GET /search", "name as Search.role and role as Search.name"),
        (" ", "PUT /teams", "only the body"),
        ("warning:", "GET /posts", "id as Post.userId"),
    ]
    assert f"(declare Membership(teamId, userId), in this order; or accept that with {ALLOW})" in errors
    assert not cluster.jars


@pytest.mark.parametrize(
    ("name", "defect"), [("teams", "its handler gets teamId"), ("labels", "lacks the class")]
)
def test_a_defect_of_the_running_version_only_gets_a_warning(cluster, capsys, name, defect):
    jars = read_shop(name)
    assert cluster.deploy_jars("shop", "1.0.0", jars, ALLOW) == 0
    assert re.search(f"warning: .*{defect}", capsys.readouterr().err)
    update = {key: with_version(jar, "1.1.0") for key, jar in jars.items()}
    assert cluster.deploy_jars("shop", "1.1.0", update) == 0
    assert re.search(f"warning: .*{defect}", capsys.readouterr().err)


@pytest.mark.parametrize("remedy", ["path", "removal", "override"])
def test_a_route_that_another_application_serves_is_rejected(cluster, capsys, remedy):
    assert cluster.release("1.0.0", ["find GET /items/{id} public", CREATE]) == 0
    route = "show GET /items/{name}/ public"
    assert cluster.release("1.0.0", [route], name="other") == 2
    assert "com.example:shop already serves GET /items/{id}" in capsys.readouterr().err
    assert "com.example:other-web:1.0.0" not in cluster.jars

    if remedy == "path":
        route = route.replace("items", "things")
    elif remedy == "removal":
        assert cluster.release("1.1.0", [CREATE]) == 0
    assert cluster.release("1.0.0", [route], *([ALLOW] if remedy == "override" else []), name="other") == 0
    capsys.readouterr()
    assert cluster.release("1.1.0", [route], name="other") == 0
    assert ("already serves" in capsys.readouterr().err) == (remedy == "override")


def test_a_route_that_takes_some_requests_of_another_application_gets_a_warning(cluster, capsys):
    assert cluster.release("1.0.0", ["find GET /items/{id} public"]) == 0
    routes = ["a GET /items/new public", "b DELETE /items/{id} public", "c GET /items/{id}/tags public"]
    assert cluster.release("1.0.0", [*routes, "d GET /{any}/{id} public"], name="other") == 0
    assert re.findall(r"warning: (.*): takes some", capsys.readouterr().err) == ["GET /items/new"]


def test_a_jar_that_cannot_be_compared_is_named(cluster, capsys):
    assert cluster.release("1.0.0", [CREATE], scripts={"V1__a": "a"}) == 0
    del cluster.jars["com.example:shop-web:1.0.0"], cluster.jars["com.example:shop:1.0.0"]
    assert cluster.release("1.0.0", [CREATE], name="other", scripts={"V1__b": "b"}) == 0
    errors = capsys.readouterr().err
    assert "cannot compare the release with com.example:shop-web:1.0.0" in errors
    assert "cannot compare the migrations with those of com.example:shop:1.0.0" in errors


@pytest.mark.parametrize("remedy", ["retry", "override"])
def test_scripts_are_rejected_while_the_running_ones_cannot_be_downloaded(cluster, capsys, remedy):
    scripts = {"V1__a": "a", "V2__b": "b"}
    assert cluster.release("1.0.0", [CREATE], scripts={"V1__a": "a"}) == 0
    cluster.failing_download = "/shop-1.0.0.jar"
    assert cluster.release("1.1.0", [CREATE], scripts=scripts) == 2
    assert "its migrations cannot be compared" in capsys.readouterr().err
    if remedy == "override":
        cluster.failing_download = "/shop-1.0.0.jar"
    assert (
        cluster.release("1.1.0", [CREATE], *([ALLOW] if remedy == "override" else []), scripts=scripts) == 0
    )


def test_only_new_defects_of_the_scripts_are_rejected(cluster, capsys):
    scripts = {"V1__a": "a", "V1__b": "b"}
    assert cluster.release("1.0.0", [CREATE], scripts=scripts | {"B1__all": "c"}) == 2
    assert "application: 2 problems" in capsys.readouterr().err
    assert not cluster.jars
    assert cluster.release("1.0.0", [CREATE], ALLOW, scripts=scripts) == 0
    capsys.readouterr()
    assert cluster.release("1.1.0", [CREATE], scripts=scripts | {"V2__c": "c"}) == 0
    assert "warning: schema/V1__b.sql: has the same number" in capsys.readouterr().err
    assert cluster.release("1.2.0", [CREATE], scripts=scripts | {"V1__a": "edited"}) == 2


def test_the_text_of_a_script_is_judged_until_its_version_has_run(cluster, capsys):
    scripts = {"V1__a": "a;\nCOMMIT; b"}
    defect = "schema/V1__a.sql:2: ends its transaction with COMMIT"
    assert cluster.release("1.0.0", [CREATE], scripts=scripts) == 2
    assert defect in capsys.readouterr().err
    assert not cluster.jars
    assert cluster.release("1.0.0", [CREATE], ALLOW, scripts=scripts) == 0
    assert cluster.app("backup", "backup.zip") == 0
    capsys.readouterr()
    assert cluster.release("1.1.0", [CREATE], scripts=scripts | {"V2__b": "b"}) == 0
    assert cluster.release("1.2.0", [CREATE]) == 0
    assert cluster.release("1.3.0", [CREATE], scripts=scripts) == 0
    assert "schema/" not in capsys.readouterr().err
    assert cluster.app("delete", "shop", "--yes") == 0
    assert cluster.app("restore", "backup.zip", "--yes") == 0
    assert f"warning: {defect}" in capsys.readouterr().err


def test_a_toml_blueprint_skips_no_migrations_in_silence(cluster, capsys):
    assert cluster.release("1.0.0", [CREATE], scripts={"V1__a": "a"}) == 0
    Path("blueprint.toml").write_bytes(read_files(Path("blueprint.jar").read_bytes())[BLUEPRINT])
    assert cluster.app("deploy", "shop-web.jar", "blueprint.toml") == 2
    assert "blueprint.toml: lacks the migrations that are in blueprint.jar" in capsys.readouterr().err
    assert cluster.app("deploy", "shop-web.jar", "blueprint.toml", "blueprint.jar") == 0
    Path("blueprint.jar").unlink()
    assert cluster.app("deploy", "shop-web.jar", "blueprint.toml") == 0
    assert "warning: blueprint.toml: runs no migrations, although com.example:shop" in capsys.readouterr().err


def test_a_recovery_only_warns_of_discarded_parameters(cluster, capsys):
    jars = read_shop("orders")
    assert cluster.deploy_jars("shop", "1.0.0", jars) == 2
    assert cluster.deploy_jars("shop", "1.0.0", jars, ALLOW) == 0
    assert cluster.app("backup", "backup.zip") == 0
    for command in (("rollback", "shop"), ("restore", "backup.zip", "--yes")):
        assert cluster.release("1.1.0", [CREATE]) == 0
        capsys.readouterr()
        assert cluster.app(*command) == 0
        assert "warning: PUT /orders/{id:Long}" in capsys.readouterr().err


def test_a_script_counts_as_applied_after_its_version_was_rolled_back(cluster, capsys):
    assert cluster.release("1.0.0", [CREATE], scripts={"V1__a": "a"}) == 0
    assert cluster.release("1.1.0", [CREATE], scripts={"V1__a": "a", "V2__b": "b"}) == 0
    assert cluster.app("rollback", "shop") == 0
    assert "schema/" not in capsys.readouterr().err
    assert cluster.release("1.2.0", [CREATE], scripts={"V1__a": "a", "V3__b": "b"}) == 2
    assert "would run a second time, because com.example:shop:1.1.0 has it" in capsys.readouterr().err


@pytest.mark.parametrize("command", [("rollback", "shop"), ("restore", "backup.zip", "--yes")])
def test_a_recovery_only_warns_of_the_scripts(cluster, capsys, command):
    assert cluster.release("1.0.0", [CREATE], scripts={"V1__a": "a"}) == 0
    assert cluster.app("backup", "backup.zip") == 0
    assert cluster.release("1.1.0", [CREATE], ALLOW, scripts={"V1__a": "edited"}) == 0
    capsys.readouterr()
    assert cluster.app(*command) == 0
    assert re.search(r"warning: (.*\n  )?schema/V1__a.sql: would not run", capsys.readouterr().err)
    assert "com.example:shop-web:1.0.0" in cluster.loaded
