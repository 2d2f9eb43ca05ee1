"""The answers of a node against its own OpenAPI file."""

import json
import os
import pathlib
import subprocess

from cluster import ClusterTest
from commands import PATIENCE, eventually
from document import closed


class OpenAPI(ClusterTest):
    def test_schemathesis_finds_no_violation(self):
        file = self.cluster.folder / "openapi.json"
        file.write_text(json.dumps(closed(self.ask("GET", "/v1/openapi.json").json)))
        done = subprocess.run(
            ["schemathesis", "--config-file", pathlib.Path("schemathesis.toml").resolve(), "run",
             file, "--url", self.cluster.origins["n1"], "--request-timeout", str(PATIENCE),
             "--suppress-health-check", "too_slow",
             "--header", f"Authorization: Bearer {self.cluster.admin}"],
            env=os.environ | {"SCHEMATHESIS_HOOKS": str(pathlib.Path("hooks.py").resolve())},
            cwd=self.cluster.folder, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        eventually(lambda: all(self.cluster.is_ready(node) for node in self.cluster.origins))
