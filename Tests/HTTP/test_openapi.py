"""The answers of a node against its own OpenAPI file."""

import os
import pathlib
import subprocess

from cluster import ClusterTest
from commands import PATIENCE, eventually


class OpenAPI(ClusterTest):
    def test_schemathesis_finds_no_violation(self):
        done = subprocess.run(
            ["schemathesis", "--config-file", pathlib.Path("schemathesis.toml").resolve(), "run",
             self.cluster.origins["n1"] + "/v1/openapi.json", "--request-timeout", str(PATIENCE),
             "--suppress-health-check", "too_slow",
             "--header", f"Authorization: Bearer {self.cluster.admin}"],
            env=os.environ | {"SCHEMATHESIS_HOOKS": str(pathlib.Path("hooks.py").resolve())},
            cwd=self.cluster.folder, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        eventually(lambda: all(self.cluster.is_ready(node) for node in self.cluster.origins))
