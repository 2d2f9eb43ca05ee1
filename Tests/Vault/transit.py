"""Keeps the master key of three nodes in Vault's transit engine. See `run`."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cluster import ROOT, TENON, HTTPCluster
from commands import PATIENCE, eventually, free_port

GUIDE = (ROOT / "Docs/Guides/Encrypt.md").read_text().split("### Vault")[1].split("\n## ")[0]
SET_UP, KEY_COMMAND, ROTATE = re.findall(r"```\w+\n(.*?)```", GUIDE, re.DOTALL)
UNIT = (ROOT / "deploy/packaging/tenon.service").read_text()


def attempt(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)


def shell(script: str, code: int = 0) -> str:
    """Runs commands that must end with `code`, and returns their output."""
    result = attempt("bash", "-ec", script)
    assert result.returncode == code, result
    return result.stdout


@contextlib.contextmanager
def vault() -> Iterator[str]:
    """Runs Vault with its files in the current folder, and yields the command that unseals it."""
    address = f"127.0.0.1:{free_port()}"
    for name in [name for name in os.environ if name.startswith(("VAULT_", "TENON_"))]:
        del os.environ[name]
    Path("vault").symlink_to(os.environ["VAULT"])
    Path("tenon").symlink_to(TENON)
    os.environ["PATH"] = f"{Path.cwd()}:{os.environ['PATH']}"
    os.environ.update(HOME=str(Path.cwd()), VAULT_ADDR=f"http://{address}", no_proxy="127.0.0.1")
    # A database driver in Vault's program must not look for the metadata services of clouds.
    os.environ["SNOWFLAKE_DISABLE_PLATFORM_DETECTION"] = "true"
    listener = {"tcp": {"address": address, "tls_disable": True}}
    settings = {"storage": {"inmem": {}}, "listener": listener, "disable_mlock": True}
    Path("vault.json").write_text(json.dumps(settings))
    command = ["vault", "server", "-config=vault.json", "-log-level=error"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
        try:
            eventually(lambda: attempt("curl", address).returncode == 0, what="Vault listens")
            keys = json.loads(
                shell("vault operator init -key-shares=1 -key-threshold=1 -format=json")
            )
            os.environ["VAULT_TOKEN"] = keys["root_token"]
            yield f"vault operator unseal {keys['unseal_keys_hex'][0]}"
        finally:
            server.kill()


def require_start(cluster: HTTPCluster, version: int) -> None:
    """Checks that all nodes use a version of the key, and have their data after a crash."""
    assert shell("tenon key status").count(f"(vault:v{version})") == len(cluster.origins)
    cluster.control("kill", *cluster.origins)
    cluster.control("restart", *cluster.origins)
    eventually(lambda: all(map(cluster.is_ready, cluster.origins)))
    assert cluster.tenon("get", "alice") == "100"


def retire_too_early(cluster: HTTPCluster) -> None:
    shell("vault write -f transit/keys/tenon/rotate")
    shell("vault write transit/keys/tenon/config min_decryption_version=3 min_encryption_version=3")
    shell("vault write transit/keys/tenon/trim min_available_version=3")
    alarm = b"\ntenon_master_key_failing 1"
    eventually(lambda: alarm in cluster.ask("GET", "/metrics").body, what="n1 notices by itself")
    assert shell("tenon key status", 1).count("or run `tenon key rewrap`") == len(cluster.origins)
    shell("tenon key rewrap")
    require_start(cluster, 3)


def start_before_vault(cluster: HTTPCluster, unseal: str) -> None:
    serve = (cluster.processes()[0] / "cmdline").read_text().split("\0")[:-1]
    shell("vault operator seal")
    shell("tenon key rewrap --dry-run", 1)
    cluster.control("kill", "n1")
    cluster.tenon("put", "bob", 1)
    start = attempt(*serve)
    final = re.findall(r"\nRestartPreventExitStatus=(.*)", UNIT)[0].split()
    assert "master key" in start.stderr, start
    assert str(start.returncode) not in ["0", *final], start
    assert {"Restart=on-failure", "StartLimitIntervalSec=0"} <= set(UNIT.splitlines())
    shell(unseal)
    cluster.restart("n1")
    shell("tenon key status")


def main() -> None:
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), vault() as unseal:
        shell(unseal)
        shell(SET_UP)
        Path("vault-key").write_text(KEY_COMMAND)
        Path("vault-key").chmod(0o700)
        command = f"{folder}/vault-key {os.environ['VAULT_ADDR']} {folder}/vault.token"
        settings = [f"master-key=command:{command}", "segment-bytes=9MiB"]
        with HTTPCluster(settings=settings) as cluster:
            os.environ.update(cluster.environment)
            cluster.tenon("put", "alice", 100)
            shell("tenon key enable")
            require_start(cluster, 1)
            print("ok: the guide's command opens all nodes with", shell("vault version").strip())
            shell(ROTATE)
            assert shell("vault read -field=min_decryption_version transit/keys/tenon") == "2"
            require_start(cluster, 2)
            print("ok: the nodes start after a rotation and a retirement")
            retire_too_early(cluster)
            print("ok: the nodes notice a key that is destroyed too early, and are rescued")
            start_before_vault(cluster, unseal)
            print("ok: a sealed Vault stops no node, and the unit would repeat a start")


if __name__ == "__main__":
    main()
