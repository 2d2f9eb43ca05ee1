"""The pages that repeat the names of scenarios, and the code of examples."""

import re
import unittest

from cluster import ROOT
from conductor import scenarios

EXAMPLES = ROOT / "Examples/Ledger"
SOURCES = {file.name: file for pattern in ("Sources/*/*.swift", "python/*.py", "java/*.java") for file in EXAMPLES.glob(pattern)}


class Documents(unittest.TestCase):
    def test_each_rule_has_scenarios_and_each_scenario_has_a_rule(self) -> None:
        page = (ROOT / "Docs/Design/ClientRules.md").read_text()
        cells = re.findall(r"(?m)^\| .+ \| (?:Node|Library|Both) \|(.*)\|$", page)
        named = [name.strip(" *") for cell in cells for name in cell.split("<br>")]
        self.assertCountEqual(named, [scenario.name for scenario in scenarios()])

    def test_each_task_of_the_payments_guide_quotes_the_three_ledgers(self) -> None:
        _, *tasks, _ = (ROOT / "Docs/Guides/Payments.md").read_text().split("\n## ")
        self.assertTrue(tasks)
        for task in tasks:
            blocks = re.findall(r"(?s)```(\w+) (\S+)\n(.*?)```", task)
            self.assertEqual([language for language, _, _ in blocks], ["swift", "python", "java"], task)
            for _, file, code in blocks:
                for excerpt in code.split("\n\n"):
                    self.assert_quotes(excerpt, file)

    def assert_quotes(self, excerpt: str, file: str) -> None:
        """An excerpt can skip lines of its file, but keeps their order."""
        remaining = map(str.strip, SOURCES[file].read_text().splitlines())
        for line in map(str.strip, excerpt.splitlines()):
            self.assertTrue(line in remaining, f"{file} lacks `{line}` at this place")
