"""Rules for all options of all commands of the gateway, including those that do not exist yet.

No cluster is named, so each command ends after it has read its options.
"""

import json
import re
import unittest
from collections.abc import Iterator
from typing import Any, NamedTuple

from commands import run
from servers import GATEWAY

MIGRATE = "migrate", "copy", "--etcd"


class Option(NamedTuple):
    command: list[str]
    name: str
    is_list: bool


def answer(*words: str) -> str:
    return run(GATEWAY, *words, status=None, env={"TENON_ETCD_PASSWORD": "hidden"}).stderr


def options_of(command: dict[str, Any], path: list[str]) -> Iterator[Option]:
    """Yields each option, with a command line that has all other required arguments."""
    arguments = command.get("arguments", [])
    for option in (each for each in arguments if each["kind"] == "option"):
        words = list(path)
        for other in arguments:
            if other is not option and not other["isOptional"]:
                words += [*spelling(other), "127.0.0.1:1"]
        yield Option(words, spelling(option)[0], option["isRepeating"])
    for inner in command.get("subcommands", []):
        yield from options_of(inner, [*path, inner["commandName"]])


def spelling(argument: dict[str, Any]) -> list[str]:
    return ["--" + argument["preferredName"]["name"]] if "preferredName" in argument else []


class Options(unittest.TestCase):
    def setUp(self) -> None:
        root = json.loads(run(GATEWAY, "--experimental-dump-help").stdout)["command"]
        self.options = list(options_of(root, []))

    def test_no_option_takes_a_time_without_its_unit(self) -> None:
        times = set()
        for command, name, _ in self.options:
            time, nonsense, bare = (re.sub("41[sq]?", "", answer(*command, name, value))
                                    for value in ("41s", "41q", "41"))
            # A reader of times is one that tells 41s from 41q.
            if time != nonsense:
                self.assertEqual(bare, nonsense, f"{command} {name}")
                times.add(name)
        self.assertLessEqual({"--history", "--quiet"}, times)

    def test_each_option_is_a_list_or_refuses_a_second_value(self) -> None:
        refused = set()
        for command, name, is_list in self.options:
            repeated = answer(*command, f"{name}=127.0.0.1:2", f"{name}=127.0.0.1:3")
            if "takes one value" in repeated:
                refused.add(name)
            elif not is_list:
                # The value does not suit the option.
                self.assertRegex(repeated, "^Error: .*" + f"({name}|https://)", f"{command} {name}")
        self.assertLessEqual({"--keyspace", "--history", "--etcd", "--endpoints"}, refused)

    def test_no_value_is_dropped_and_no_password_leaks(self) -> None:
        files = "--endpoints", "127.0.0.1:1", "--cert-file", "a", "--key-file", "b"
        for words, reason in [
            (("serve", "--client-cert-auth", "--keyspace", "a", "--keyspace", "b"), "one value"),
            (("serve", *files, "--trusted-ca-file", "c", "--principal", "db=a", "--principal", "db=b"),
             "two principals"),
            (("serve", "--insecure", "--certs", "folder"), "would ignore --certs"),
            ((*MIGRATE, "http://etcd.invalid:2379", "--etcd-user", "root"), "without TLS"),
            ((*MIGRATE, "https://etcd.invalid:2379", "--etcd-user", "root"), "No cluster"),
            ((*MIGRATE, "http://root:hidden@etcd.invalid:2379"), "one address"),
        ]:
            refusal = answer(*words)
            self.assertIn(reason, refusal)
            self.assertNotIn("hidden", refusal)
