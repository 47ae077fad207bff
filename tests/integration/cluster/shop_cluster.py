"""Steps for a web API on real core nodes of Aether 1.0.0-rc4. It takes the arguments of `local_cluster.py`."""

import json
from pathlib import Path

import local_cluster
from identity_provider import IdentityProvider
from local_cluster import GATEWAY, WORK, log, run
from rejoining_cluster import RejoiningCluster
from shop_requests import ROWS, Row, find_problems

CLAIMS = {"iss": "login", "client_id": "shop"}
CALLERS = {"client": {}, "admin": {"role": ["admin"]}, "stranger": {"client_id": "another"}}


class ShopCluster(RejoiningCluster):
    def start(self) -> None:
        run("ip link set lo up")
        self.provider = IdentityProvider(GATEWAY, 443, WORK / "login.p12")
        for node in self.nodes:
            self.provider.connect(node.volumes, node.image_environment)
        super().start()

    def release_shop(self, directory: str) -> None:
        """`app deploy` must know who can call each route."""
        jars = sorted(Path(directory).glob("*.jar"))
        routes = json.loads(self.cli("app", "deploy", "--json", *jars))["routes"]
        open_routes = {f"{each['method']} {each['path']}" for each in routes if each["access"] == "anyone"}
        assert open_routes == {"GET /items/{id:Long}", "GET /orders/{id:Long}", "GET /users/me"}, routes

    def ask_every_node(self) -> None:
        claims = CALLERS | {"early": {"nbf": 2**32}, "sales": {"role": ["sales,admin,east"]}}
        credentials = {
            caller: {"Authorization": f"Bearer {self.provider.issue('ES512', **CLAIMS | each)}"}
            for caller, each in claims.items()
        }
        rows = [
            *ROWS,
            Row("GET /echo/a", 401, caller="early"),
            Row("GET /users/salaries", 403, caller="sales"),
        ]
        for node in self.nodes:
            problems = find_problems((node.address, node.application_port), rows, credentials)
            log(f"{node.id}: {len(problems)} of {len(rows)} responses are wrong")
            assert not problems, "\n".join(problems)


if __name__ == "__main__":
    local_cluster.main(ShopCluster)
