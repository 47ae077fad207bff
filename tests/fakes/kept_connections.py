"""A client that keeps its connections, as production clients and load balancers do."""

import urllib3


class KeptConnections:
    """A pool that never retries. It replaces a connection that the server has closed while it was idle."""

    def __init__(self, key: str, timeout_seconds: float) -> None:
        self._pool = urllib3.PoolManager(
            num_pools=100, maxsize=1000, headers={"X-API-Key": key}, retries=False, timeout=timeout_seconds
        )

    def get(self, url: str) -> int | str:
        """Return the status, or the name of the error."""
        try:
            return self._pool.request("GET", url).status
        except urllib3.exceptions.HTTPError as error:
            return type(error).__name__
