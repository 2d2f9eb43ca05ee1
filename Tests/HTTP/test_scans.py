"""Scans over HTTP that outlast the retention."""

import urllib.parse
from typing import Any

from cluster import ClusterTest
from commands import eventually

PATH = "/v1/kv/brief"
# Two tablets have two keys each. A third one has only the key `z`.
KEYS = ["a", "b", "n", "o"]


class Scans(ClusterTest):
    def put(self, key: str, value: str) -> str:
        return eventually(lambda: self.ask("PUT", f"{PATH}/{key}", value).json.get("version"))

    def page(self, **parameters: object) -> Any:
        answer = self.ask("GET", f"{PATH}?to=x&limit=1&{urllib.parse.urlencode(parameters)}")
        self.assertEqual(answer.status, 200, answer.body)
        return answer.json

    def await_loss(self, key: str, version: str) -> None:
        """Writes to all tablets, until that of `key` has dropped `version`."""

        def is_lost() -> bool:
            for each in "a", "n", "z":
                self.put(each, "new")
            return self.ask("GET", f"{PATH}/{key}?at={version}").status == 410

        eventually(is_lost, what=f"the tablet of {key} drops its history")

    def test_the_later_tablets_keep_the_version_of_a_scan_until_its_end(self) -> None:
        self.cluster.tenon("keyspace", "create", "brief", "--retention", "3s")
        for border in "m", "x":
            self.cluster.tenon("tablet", "split", "brief", "--at", border)
        for reverse, keys in ("false", KEYS), ("true", KEYS[::-1]):
            version = max((self.put(key, "old") for key in KEYS), key=int)
            page = self.page(at=version, reverse=reverse)
            items = page["items"]
            # The second loss leaves the other tablets a whole retention to drop the version.
            for _ in range(2):
                self.await_loss("z", self.put("z", "new"))
            while "page" in page:
                page = self.page(at=version, reverse=reverse, page=page["page"])
                items += page["items"]
            self.assertEqual([(item["key"], item["value"]) for item in items], [(key, "old") for key in keys])
            self.await_loss(keys[-1], version)
