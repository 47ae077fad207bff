"""Requests to the slices in `jars/`, and the responses that every node must give."""

import gzip
import json
from collections.abc import Iterator, Mapping
from http.client import HTTPResponse

from attrs import evolve, field, frozen

ORIGIN = "http://10.77.255.254:8000"
OTHER_ORIGIN = "http://10.77.255.254:8001"
PUBLIC_ROUTES = (
    "GET /items/{key}",
    "GET /items/{id}/reviews",  # Its JAR says `authenticated`.
    "GET /users/salaries",  # It has a role.
    "/hooks/*",
)
ALLOW_ORIGIN = "Access-Control-Allow-Origin"
ITEM = '{"id": 1, "name": "pen"}'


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

    def compare(self, response: HTTPResponse, text: str) -> Iterator[str]:
        """Yield what is wrong with a response and its body."""
        if response.status != self.status or self.text not in text:
            yield f"got {response.status} {text[:200]}"
        if "confidential" in text or "Exception" in text:
            yield f"reveals {text[:200]}"
        for name, value in self.expects.items():
            if response.headers.get_all(name) != (value and [value]):
                yield f"{name} is {response.headers.get_all(name)}"


def preflight(path: str, origin: str) -> Row:
    headers = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
    headers["Access-Control-Request-Headers"] = "authorization,x-api-key"
    return Row(f"OPTIONS {path}", 401, caller="nobody", headers=headers, expects={ALLOW_ORIGIN: None})


ROUTES = [
    Row("GET /items", 200, '"list all 10"'),
    Row("GET /items/", 200, '"list all 10"'),
    Row("GET /items?q=a+b%26c&limit=5", 200, '"list a b&c 5"'),
    Row("GET /items/7", 200, '"get 7"'),
    Row("GET /items/7/", 200, '"get 7"'),
    Row("GET /items//7", 200, '"get 7"'),
    Row("GET /items/7/reviews", 200, '"reviews 7"'),
    Row("GET /items/7/typo", 404),
    Row("GET //items/7", 404),
    Row("GET /nothing", 404),
    Row("PATCH /items/7", 404, body=ITEM),
    Row("DELETE /items/7", 200, '"delete 7"'),
    Row("DELETE /items/7/tags/red", 200, '"untag 7 red"'),
    Row("DELETE /items/7/tags", 404),
    Row("POST /items", 200, '"create 3"', body=ITEM),
    Row("PUT /items", 200, '"update 1"', body=ITEM),
    Row("GET /users/anna", 200, '"find anna"'),
    Row("GET /users/zoe", 200, '"find zoe"'),
    Row("GET /users/me", 200, '"me true"'),
    Row("GET /echo/J%C3%BCrgen", 200, '"Jürgen"'),
    Row("GET /echo/a%20b+c", 200, '"a b+c"'),
    Row("GET /echo/a%2Fb", 200, '"a/b"'),
    Row("GET /echo/a%3Fb", 200, '"a?b"'),
    Row("GET /echo/a%252Fb", 200, '"a%2Fb"'),
    Row("GET /echo/a", 200, '"a"', headers={"X-Aether-Infra-Path": "/users/salaries"}),
]
ROLES = [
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
    Row("GET /users/salaries/", 403),
    Row("GET /users/%73alaries", 403),
    Row("GET /users/salaries?a=b", 403),
    Row("HEAD /users/salaries", 403),
    Row("GET /users//salaries", 404),
    Row("GET /users/salaries%3F", 200, '"find salaries?"'),
    Row("GET /users/x/../salaries", 404),
    Row("GET /users%2Fsalaries", 404, caller="admin"),
    Row("POST /items/purge%20", 404, caller="admin", body=ITEM),
    Row("DELETE /vault//cache", 403),
    Row("GET /echo/a", 403, caller="stranger"),
]
OPEN_ROUTES = [
    Row("GET /items/7", 200, '"get 7"', "nobody"),
    Row("GET /items/7", 200, '"get 7"', "stranger"),
    Row("HEAD /items/7", 200, "", "nobody"),
    Row("POST /hooks/payments", 202, '[s]{ "a" :1}', "nobody", '{ "a" :1}', {"Signature": "s"}),
    Row("GET /items", 401, caller="nobody"),
    Row("GET /items/7/reviews", 401, caller="nobody"),
    Row("GET /items/7/typo", 401, caller="nobody"),
    Row("GET /items/7%2Freviews", 400, caller="nobody"),
    Row("DELETE /items/7", 401, caller="nobody"),
    Row("GET /users/anna", 401, caller="nobody"),
]
HAND_WRITTEN = [
    Row("POST /hooks/payments/more/", 202, "[s]raw", body="raw", headers={"Signature": "s"}),
    Row("GET /files/a/b", 200, "files [a, b]"),
    Row("HEAD /files/a", 200, expects={"Content-Length": "7"}),
    Row("OPTIONS /files", 200, "options"),
    evolve(preflight("/files", ORIGIN), expects={ALLOW_ORIGIN: ORIGIN}),
]
BROWSERS = [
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
    preflight("/items/7", OTHER_ORIGIN),
    Row("GET /echo/a", 200, headers={"Origin": OTHER_ORIGIN}, expects={ALLOW_ORIGIN: None, "Vary": "Origin"}),
    *(
        evolve(
            row, headers={"Origin": ORIGIN, **row.headers}, expects={ALLOW_ORIGIN: ORIGIN, "Vary": "Origin"}
        )
        for row in (
            Row("GET /echo/a", 200),
            Row("GET /echo/a", 401, caller="nobody"),
            Row("GET /nothing", 404),
            Row("GET /fail/thrown", 500),
            Row("GET /echo/100%", 400),
            Row("POST /items", 413, body="a" * 11_000_000),
        )
    ),
    Row("HEAD /echo/a", 200, expects={"Content-Length": str(len('{"text":"a"}'))}),
    Row("HEAD /echo/a", 401, caller="nobody"),
    Row("OPTIONS /echo/a", 404),
]
MISTAKES = [
    *(
        Row("POST /items", 400, "not valid JSON", body=each)
        for each in ("{", "", "null", '{"id": "x"}', "name=pen")
    ),
    Row("POST /items", 400, body=gzip.compress(ITEM.encode()), headers={"Content-Encoding": "gzip"}),
    Row("POST /items", 200, '"create 3"', body=(b'{"name":', b' "pen"}'), expects={"Connection": "close"}),
    Row("POST /items", 200, '"create 1000000"', body=json.dumps({"name": "a" * 1_000_000})),
    Row("PUT /items", 400, "fraction", body='{"id": 1.9}'),
    Row("PUT /items", 200, '"update 20"', body='{"id": 2.0e1}'),
    Row("GET /items/abc", 400, "Invalid long value: abc"),
    Row("GET /items?limit=x", 400, "limit"),
    Row("GET /items?q=100%", 400),
    Row("GET /echo/a", 431, headers={"Cookie": "a" * 9000}),
    Row(f"GET /echo/{'a' * 5000}", 414),
    Row("PROPFIND /echo/a", 405),
]
ERRORS = [
    Row("GET /fail/400", 400, "the name is empty"),
    Row("GET /fail/404", 404, "no such item"),
    Row("GET /fail/409", 409, "the name is taken"),
    Row("GET /fail/410", 410, "sold out"),
    Row("GET /fail/412", 412, "changed meanwhile"),
    Row("GET /fail/500", 500, '"detail":"Internal Server Error"'),
]
EXCEPTIONS = [
    Row("POST /items", 500, '"requestId":"req', body='{"id": 1}'),
    *(
        Row(f"GET /fail/{kind}", 500, '"requestId":"req')
        for kind in ("thrown", "error", "null", "database", "map", "flat-map", "no-promise", "all", "task")
    ),
]


def list_rows() -> Iterator[Row]:
    yield from (*ROUTES, *ROLES, *OPEN_ROUTES, *HAND_WRITTEN, *BROWSERS, *MISTAKES, *ERRORS, *EXCEPTIONS)
    yield Row("DELETE /vault/cache", 200, "cache")
