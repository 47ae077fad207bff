"""A fake of Google Cloud's Resource Manager API."""

import json
from http.server import BaseHTTPRequestHandler


class ResourceManager(BaseHTTPRequestHandler):
    """Google's `testIamPermissions`. Each token is named after its role."""

    def do_POST(self) -> None:
        requested = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["permissions"]
        answer = {
            "Bearer owner": {"permissions": requested},
            "Bearer editor": {
                "permissions": [each for each in requested if not each.endswith("setIamPolicy")]
            },
            "Bearer viewer": {},
        }.get(self.headers["Authorization"])
        known = answer is not None and self.path == "/v1/projects/shop-prod:testIamPermissions"
        self.send_response(200 if known else 401)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())
