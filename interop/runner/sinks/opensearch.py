"""One node of OpenSearch on loopback."""
import http.client
import json
import pathlib
from typing import Any, Self

from .. import cache
from ..processes import Process
from ..servers import free_ports
from ..waiting import PATIENCE_S

PAGE = 5000


class OpenSearch:
    """It runs within a `with` block."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.port, self.transport_port = free_ports(2)
        self.url = f"http://127.0.0.1:{self.port}"
        self.directory = directory

    def __enter__(self) -> Self:
        classpath = cache.project_classes(cache.INTEROP / "lanes" / "opensearch" / "server")
        self.directory.mkdir(parents=True)
        command = ["java", "-Xmx512m", *cache.QUICK_START, "-cp", classpath, "SearchNode",
                   str(self.directory), str(self.port), str(self.transport_port)]
        self.process = Process(command, self.directory / "output.log")
        self.process.until("OpenSearch has started", self._is_up, pause_s=0.5)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()

    def call(self, method: str, path: str, body: object = None) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
            return json.loads(connection.getresponse().read())
        finally:
            connection.close()

    def change(self, method: str, path: str, body: object = None) -> None:
        response = self.call(method, path, body)
        assert response.get("acknowledged"), response

    def count(self, index: str) -> int:
        self.call("POST", f"/{index}/_refresh")
        return int(self.call("GET", f"/{index}/_count").get("count", 0))

    def hits(self, index: str) -> list[dict[str, Any]]:
        """Returns all documents with their ids."""
        self.call("POST", f"/{index}/_refresh")
        page = self.call("POST", f"/{index}/_search?scroll=1m", {"size": PAGE, "sort": "_doc"})
        found: list[dict[str, Any]] = []
        while page["hits"]["hits"]:
            found += page["hits"]["hits"]
            page = self.call("POST", "/_search/scroll", {"scroll": "1m", "scroll_id": page["_scroll_id"]})
        return found

    def documents(self, index: str) -> dict[str, Any]:
        return {hit["_id"]: hit["_source"] for hit in self.hits(index)}

    def _is_up(self) -> bool:
        try:
            return bool(self.call("GET", "/_cluster/health").get("status") == "green")
        except OSError:
            return False
