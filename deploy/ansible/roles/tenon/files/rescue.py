"""The steps of the playbooks for disasters on one host. They follow the rules of host.py.

    trust      lets the nodes and the gateway trust the successor of a lost CA
    survey     names the survivors that are ready
    inspect    stops the survivors, and reports their data
    rehearse   checks the plan of their recovery
    recover    applies this plan
    resume     starts the survivors
"""

import base64
import json
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from host import NODE_TRIAL, Node, Plan, Refusal, check_ownership, main, own, run, write


def survivors(plan: Plan) -> list[Node]:
    return [node for node in plan.nodes if node.name not in plan.wishes["lost"]]


def run_recover(node: Node, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Stops the node, and runs `tenon recover` for its data, as the user of the service."""
    run("systemctl", "stop", node.unit.name)
    command = ["tenon", "recover", *arguments, f"--data={node.data}"]
    if key := node.settings().get("master-key"):
        command.append(f"--master-key={key}")
    return run("runuser", "--user=tenon", "--", *command, check=False)


def trust(plan: Plan) -> dict[str, object]:
    for node in plan.nodes:
        plan.extend_trust(node.certs / "ca.pem")
    plan.extend_trust(Path("/etc/tenon-gateway/ca.pem"))
    return {}


def survey(plan: Plan) -> dict[str, object]:
    running = [node for node in survivors(plan) if node.unit.process()]
    return {"ready": [node.name for node in running if not node.health("ready")]}


def inspect(plan: Plan) -> dict[str, object]:
    """Reports problems in its answer, so that the role can start all survivors again."""
    runs = {node.name: run_recover(node, "inspect", "--json") for node in survivors(plan)}
    # Ansible would rewrite a text that looks like JSON.
    reports = {name: base64.b64encode(done.stdout.encode()).decode() for name, done in runs.items()}
    return {"reports": reports, "problems": problems_of(runs)}


def problems_of(runs: Mapping[str, subprocess.CompletedProcess[str]]) -> list[str]:
    return [f"{name}: {done.stderr.strip()}" for name, done in runs.items() if done.returncode != 0]


def apply_recovery(plan: Plan, *options: str) -> list[str]:
    """Runs `tenon recover apply` for each survivor, and returns the problems."""
    with tempfile.TemporaryDirectory(dir="/run") as path:
        folder = Path(path)
        own(folder, "tenon", 0o700)
        for name, text in plan.files.items():
            if name.startswith("recovery/"):
                write(folder / Path(name).name, text, "tenon")
        confirmation = json.loads(plan.file("recovery/plan.json"))["confirmation"]
        words = ["apply", f"{folder}/plan.json", f"--confirm={confirmation}", *options]
        words += [f"--approval={file}" for file in folder.glob("*.approval")]
        runs = {n.name: run_recover(n, *words, f"--node-certs={n.certs}") for n in survivors(plan)}
    return problems_of(runs)


def rehearse(plan: Plan) -> dict[str, object]:
    return {"problems": apply_recovery(plan, "--dry-run")}


def recover(plan: Plan) -> dict[str, object]:
    if problems := apply_recovery(plan):
        raise Refusal("\n".join([*problems, "Correct the cause, and repeat the playbook."]))
    return {}


def resume(plan: Plan) -> dict[str, object]:
    for node in survivors(plan):
        if node.has_data() and not node.unit.process():
            node.unit.restart(NODE_TRIAL)
    return {}


def perform(step: str) -> dict[str, object]:
    steps = {
        "trust": trust, "survey": survey, "inspect": inspect, "rehearse": rehearse,
        "recover": recover, "resume": resume,
    }
    plan = Plan(sys.stdin.read())
    check_ownership(plan)
    return steps[step](plan)


if __name__ == "__main__":
    main(perform)
