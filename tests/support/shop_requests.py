"""Requests to the application of `shop.py`, and the responses that every node of Aether 1.0.0-rc4 must give."""

import gzip
import http.client
import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing

from attrs import evolve, field, frozen

ORIGIN = "https://shop.example.com"
OTHER_ORIGIN = "https://other.example.com"
PUBLIC_ROUTES = (
    "GET /items/{key}",
    "GET /items/{id}/reviews",  # Its JAR says `authenticated`.
    "GET /users/salaries",  # It has a role.
    "GET /users/me",
    "GET /users/{name}",  # Its JAR has no policy.
    "GET /orders/{id}",
    "* /hooks/*",
)
ALLOW_ORIGIN = "Access-Control-Allow-Origin"
ITEM = '{"id": 1, "name": "pen"}'
CART = {
    "id": 7,
    "size": "LARGE",
    "day": "2030-01-31",
    "address": {"city": "Rome", "zip": 100},
    "items": [1],
    "gaps": [],
    "sizes": {},
}
GAPS = {"gaps": [2, None], "sizes": {"hat": "SMALL"}}
type Credentials = Mapping[str, Mapping[str, str]]
"""The headers of each caller."""


@frozen
class Row:
    request: str
    status: int
    text: str = ""
    """A part of the response's body."""
    caller: str = "client"
    """`nobody`, `stranger`, `client` or `admin`."""
    body: str | bytes | tuple[bytes, ...] | None = field(default=None, repr=False)
    """A tuple is sent in chunks."""
    headers: Mapping[str, str] = field(factory=dict, repr=False)
    expects: Mapping[str, str | None] = field(factory=dict)
    """Headers of the response; None for one that must be absent."""

    def send(self, connection: http.client.HTTPConnection, credentials: Credentials):
        connection.request(
            *self.request.split(), self.body, {**credentials.get(self.caller, {}), **self.headers}
        )
        response = connection.getresponse()
        return response, response.read().decode()

    def compare(self, response: http.client.HTTPResponse, text: str) -> Iterator[str]:
        """Yield what is wrong with a response and its body."""
        if response.status != self.status or self.text not in text:
            yield f"got {response.status} {text[:200]}"
        if "confidential" in text or "Exception" in text:
            yield f"reveals {text[:200]}"
        for name, value in {"X-Aether-Infra-Status": None, **self.expects}.items():
            if response.headers.get_all(name) != (value and [value]):
                yield f"{name} is {response.headers.get_all(name)}"


def find_problems(
    address: tuple[str, int], rows: Iterable[Row], credentials: Credentials, seconds: float = 60
) -> list[str]:
    """Send the requests on a kept connection, and describe each wrong response in one line."""
    problems = []
    with closing(http.client.HTTPConnection(*address, timeout=seconds)) as connection:
        for row in rows:
            try:
                faults = list(row.compare(*row.send(connection, credentials)))
            except (OSError, http.client.HTTPException) as error:
                faults = [repr(error)]
            if faults:
                connection.close()
                problems.append(f"{row.request[:60]} by {row.caller}: {'; '.join(faults)}")
    return problems


def preflight(path: str, origin: str) -> Row:
    headers = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
    headers["Access-Control-Request-Headers"] = "authorization,x-api-key"
    return Row(f"OPTIONS {path}", 401, caller="nobody", headers=headers, expects={ALLOW_ORIGIN: None})


def from_page(row: Row) -> Row:
    return evolve(row, headers={"Origin": ORIGIN}, expects={ALLOW_ORIGIN: ORIGIN, "Vary": "Origin"})


UNREPAIRED = [
    Row("GET /items", 200, '"list all 10"'),
    Row("GET /items/", 200, '"list all 10"'),
    Row("GET /items?q=a+b%26c&limit=5", 200, '"list a b&c 5"'),
    Row("GET /items/7", 200, '"get 7"'),
    Row("GET /items/7/", 200, '"get 7"'),
    Row("GET /items/7/reviews", 200, '"reviews 7"'),
    Row("GET //items/7", 404),
    Row("GET /nothing", 404),
    Row("PATCH /items/7", 404, body=ITEM),
    Row("DELETE /items/7", 200, '"delete 7"'),
    Row("DELETE /items/7/tags/red", 200, '"untag 7 red"'),
    Row("POST /items", 200, '"create 3"', body=ITEM),
    Row("PUT /items", 200, '"update 1"', body=ITEM),
    Row("PUT /orders/7?note=soon", 200, '"change 7 pen soon"', body=ITEM),
    Row("GET /users/anna", 200, '"find anna"'),
    Row("GET /users/zoe", 200, '"find zoe"'),
    Row("GET /echo/J%C3%BCrgen", 200, '"Jürgen"'),
    Row("GET /echo/a%20b+c", 200, '"a b+c"'),
    Row("GET /echo/a%252Fb", 200, '"a%2Fb"'),
    # Roles
    *(
        row
        for request, body in (
            ("POST /items/purge", ITEM),
            ("GET /users/salaries", None),
            ("DELETE /vault", None),
        )
        for row in (
            Row(request, 200, "admin ", "admin", body),
            Row(request, 403, "", "client", body),
            Row(request, 401, "", "nobody", body),
        )
    ),
    Row("GET /users/x/../salaries", 404),
    Row("GET /users/salaries/", 403),
    Row("GET /users/%73alaries", 403),
    Row("GET /users/salaries?a=b", 403),
    Row("GET /echo/a", 403, caller="stranger"),
    # Open routes
    Row("GET /items/7", 200, '"get 7"', "nobody"),
    Row("GET /items/7", 200, '"get 7"', "stranger"),
    Row("GET /users/me", 200, '"me false"'),
    Row("POST /hooks/payments", 202, '[s]{ "a" :1}', "nobody", '{ "a" :1}', {"Signature": "s"}),
    Row("GET /items/7/reviews", 401, caller="nobody"),
    Row("DELETE /items/7", 401, caller="nobody"),
    Row("GET /users/anna", 401, caller="nobody"),
    # Hand-written routes
    Row("POST /hooks/payments/more/", 202, "[s]raw", body="raw", headers={"Signature": "s"}),
    Row("POST /notes", 200, "s3", body="raw", headers={"Signature": "s"}),
    Row("GET /files/a/b", 200, "files [a, b]"),
    Row("HEAD /files/a", 200, expects={"Content-Length": "7"}),
    Row("OPTIONS /files", 200, "options"),
    Row("OPTIONS /echo/a", 404),
    Row("DELETE /vault/cache", 200, "cache"),
    Row("GET /raw/moved", 302, expects={"Location": "/items/7"}),
    Row("GET /for-keys", 401, caller="nobody"),
    Row("GET /for-tokens", 401, caller="nobody"),
    # Mistakes
    *(Row("POST /items", 400, body=each) for each in ("{", "", '{"id": "x"}', "name=pen")),
    Row("POST /items", 400, body=gzip.compress(ITEM.encode()), headers={"Content-Encoding": "gzip"}),
    Row("POST /items", 200, '"create 1000000"', body=json.dumps({"name": "a" * 1_000_000})),
    *(Row("PUT /items", 200, '"update 20"', body=f'{{"id": {each}}}') for each in ("20", "20.0", "2.0e1")),
    Row("GET /items/abc", 400, "Invalid long value: abc"),
    Row("GET /items?limit=x", 400, "limit"),
    Row("POST /types", 200, "[Long, Size, LocalDate, Address Long, [Long], [], []]", body=json.dumps(CART)),
    Row("POST /types", 200, "[none, none, none, none, none, null, null]", body='{"id": null}'),
    Row("POST /types", 400, body='{"size": "HUGE"}'),
    Row("POST /carts", 200, json.dumps(CART, separators=(",", ":")), body=json.dumps(CART)),
    Row("GET /fail/400", 400, "the name is empty"),
    Row("GET /fail/404", 404, "no such item"),
    Row("GET /fail/409", 409, "the name is taken"),
]
"""What Aether gets right by itself."""
EXCEPTIONS = [
    Row("POST /items", 500, '"requestId":"req', body='{"id": 1}'),
    Row("POST /carts", 500, '"detail":"Internal Server Error"', body=json.dumps(CART | GAPS)),
    Row("GET /raw/error", 500, '"requestId":"req'),
    Row("GET /orders/0", 400, '"detail":"Bad Request"'),
    *(
        Row(f"GET /fail/{kind}", 500, '"detail":"Internal Server Error"')
        for kind in ("thrown", "error", "null", "database", "map", "flat-map", "all", "task")
    ),
]
"""The log must have the exception of each."""
REPAIRED = {
    "routes": [
        Row("GET /items/7/typo", 404),
        Row("POST /items/other", 404, body=ITEM),
        Row("DELETE /items/7/tags", 404),
        Row("GET /orders/7//", 404),
        Row("GET /users//salaries", 404),
        Row("DELETE /vault//cache", 404),
        Row("POST /hooks/payments/../../raw", 401, caller="nobody"),
    ],
    "paths": [
        Row("GET /echo/a%2Fb", 200, '"a/b"'),
        Row("GET /echo/a%3Fb", 200, '"a?b"'),
        Row("GET /users/me%20", 401, caller="nobody"),
        Row("GET /users/me%E2%80%83", 401, caller="nobody"),
        Row("GET /users/salaries%3F", 200, '"find salaries?"'),
        Row("GET /users%2Fsalaries", 404, caller="admin"),
        Row("GET /items/7%2Freviews", 400, caller="nobody"),
    ],
    "public-routes": [Row("GET /items", 401, caller="nobody"), Row("GET /items", 403, caller="stranger")],
    "callers": [Row("GET /users/salaries", 200, "admin salaries true", "admin")],
    "head": [
        Row("HEAD /echo/a", 200, expects={"Content-Length": str(len('{"text":"a"}'))}),
        Row("HEAD /items/7", 200, caller="nobody"),
        Row("HEAD /users/salaries", 403),
    ],
    "cors": [
        evolve(
            preflight("/items/7", ORIGIN),
            status=204,
            expects={
                ALLOW_ORIGIN: ORIGIN,
                "Access-Control-Allow-Methods": "PUT",
                "Access-Control-Allow-Headers": "authorization,x-api-key",
                "Access-Control-Allow-Credentials": None,
            },
        ),
        evolve(preflight("/files", ORIGIN), expects={ALLOW_ORIGIN: ORIGIN}),
        evolve(preflight("/items/7", OTHER_ORIGIN), expects={ALLOW_ORIGIN: None, "Vary": "Origin"}),
        from_page(Row("GET /echo/a", 200)),
        from_page(Row("GET /echo/a", 401, caller="nobody")),
        from_page(Row("GET /nothing", 404)),
        from_page(Row("GET /fail/thrown", 500)),
        from_page(Row("GET /echo/100%", 400)),
        from_page(Row("POST /items", 413, body="a" * 11_000_000)),
    ],
    "bodies": [
        Row("POST /items", 400, "null", body="null"),
        Row("PUT /items", 400, "fraction", body='{"id": 1.9}'),
        *(
            Row("POST /types", 400, "fraction", body=json.dumps(each))
            for each in ({"id": 1.9}, {"items": [1.0, 1.5]}, {"address": {"zip": 1e-3}})
        ),
        Row("POST /types", 200, "[Long, none], [Size]]", body=json.dumps(GAPS)),
    ],
    "responses": [
        *EXCEPTIONS,
        Row("GET /fail/410", 410, "sold out"),
        Row("GET /fail/412", 412, "changed meanwhile"),
        Row("GET /fail/500", 500, '"detail":"Internal Server Error"'),
        Row("GET /call/database", 500),
        Row("GET /raw/451", 451, "blocked"),
        Row("GET /raw/503", 503, expects={"Retry-After": "7"}),
        Row("GET /raw/failure", 500),
        Row("GET /raw/line-break", 500, expects={"Location": None}),
        Row("GET /raw/invalid-name", 500),
    ],
    "slice-errors": [
        Row("GET /call/404", 404, "no such item"),
        Row("GET /call/409", 422, '"detail":"the name is taken"'),
    ],
    "null-promises": [Row("GET /fail/no-promise", 500)],
    "connections": [
        Row(
            "POST /items", 200, '"create 3"', body=(b'{"name":', b' "pen"}'), expects={"Connection": "close"}
        ),
        Row("GET /items?q=100%", 400),
        Row("GET /echo/a", 431, headers={"Cookie": "a" * 9000}),
        Row(f"GET /echo/{'a' * 5000}", 414),
        Row("PROPFIND /echo/a", 405),
    ],
}
"""Each of these requests fails without the repair that lists it."""
COMBINED = [
    Row("GET /for-keys", 200, "caller "),
    Row("GET /for-tokens", 200, "caller "),
    Row("GET /items/7/typo", 401, caller="nobody"),
    Row("GET /orders/7//", 401, caller="nobody"),
]
"""The requests that no single repair can list."""
ROWS = [
    *UNREPAIRED,
    *(row for rows in REPAIRED.values() for row in rows),
    *COMBINED,
]
