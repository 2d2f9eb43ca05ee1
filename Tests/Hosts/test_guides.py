"""Follows the path to production with one cluster, by the commands of the guides themselves."""

import contextlib
import unittest

from cluster import ROOT
from network import Network
from pages import Reader, Step, steps_of


class Guides(unittest.TestCase):
    def test_a_reader_deploys_secures_and_recovers_one_cluster(self) -> None:
        reader = Reader(self.enterContext(contextlib.closing(Network())))
        for page in "DeployByHand.md", "Secure.md", "Recover.md":
            steps = steps_of((ROOT / "Docs/Guides" / page).read_text())
            self.assertTrue(steps, page)
            for step in steps:
                reader.follow(step)

    def test_a_page_is_read_with_its_hosts_and_long_commands(self) -> None:
        page = "```text\n$ no\n```\n```console\n$ one \\\n  two\nthree\nhost1$ ^C\n```\n"
        expected = [Step("desk", "one \\\n  two", "three\n"), Step("host1", "^C", "")]
        self.assertEqual(steps_of(page), expected)

    def test_another_output_or_exit_code_does_not_match(self) -> None:
        step = Step("desk", "", "version 117821467307016192\n…\nn2 has … keys\n")
        output = "version 5555555555\nmore\nn2  has 7 keys\n"
        self.assertTrue(step.matches(0, output))
        self.assertFalse(step.matches(1, output))
        self.assertFalse(step.matches(0, output + "more\n"))
        self.assertFalse(step.matches(0, output.replace("n2", "n3")))
        self.assertFalse(Step("desk", "", "error: denied\n").matches(0, "error: denied\n"))
