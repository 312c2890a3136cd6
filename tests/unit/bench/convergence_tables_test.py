# SPDX-License-Identifier: Apache-2.0
"""What `scripts/bench convergence`, `link` and bench/faults write into their pages."""
import json
import pathlib
import sys
import tempfile
import unittest

from convergence_support import ROOT, row_of, source  # finds the modules below
import main
import page
import plans
import provenance
import tables

sys.path += [str(ROOT / "bench/faults"), str(ROOT / "bench/link")]
import link  # noqa: E402
import record as faults  # noqa: E402


class Documents(unittest.TestCase):
    def test_EveryTableIsWhatItsResultsSay(self):
        for path, benchmark, parts in (
                (main.PAGE, "convergence", main.sections()),
                (link.PAGE, "link", {"loopback": link.section(json.loads(link.RECORD.read_text()))}),
                (faults.PAGE, "tables", {"recovery": faults.section(json.loads(faults.RECORD.read_text()))})):
            with self.subTest(path.name):
                self.assertEqual(path.read_text(), page.with_tables(path, benchmark, parts), "write them by: scripts/bench tables")


class Recovery(unittest.TestCase):
    def test_KillsReadingsAndUnreadSamplesAreCounted(self):
        outcome = {"seed": 1, "state": "Succeeded", "strikes": [{"kind": "kill"}, {"kind": "bring-back"}],
                   "recoveries": [0.3, 0.1, 2.0, 0.2, 0.4],
                   "samples": {"read": 90, "again: its reader was gone": 5, "unread: its owner was lost": 7,
                               "unknown: its owner died reading": 3}}
        text = faults.section({"sources": [source()], "jobs": [faults.job_of(outcome)] * 2})
        self.assertIn("\n| 2 | 2 | 2 | 10 | 0.30 | 2.00 | 2.00 | 20 |\n", text)


class Provenance(unittest.TestCase):
    def test_CommandsAreListedUnderTheirCommit(self):
        sources = []
        for entry in (source("1.0-aaa", "one"), source("1.0-aaa", "two"), source("1.0-aaa", "two"), source("1.0", "two")):
            sources = provenance.with_entry(sources, entry)
        self.assertEqual(provenance.in_words(sources),
                         "Measured at commit `aaa` on a CPU, 2 cores (2026-01-02):\n\n    one\n    two\n\n"
                         "Measured at version 1.0 on a CPU, 2 cores (2026-01-02):\n\n    two")

    def test_CommandsHaveNoLocalPaths(self):
        words = ["--bin", "/a", "--peer-python=/b/python", "--quick", "--peer-python", "none"]
        self.assertEqual(provenance.command_line("engine", words), "scripts/bench engine --peer-python PY --quick --peer-python none")


class Tables(unittest.TestCase):
    def test_MeanDeviationEpochsAndFailures(self):
        plan = plans.methods(plans.Scope((4,), 5, 3), ["none"])
        found = [row_of(plan[0], accuracy=0.89), row_of(plan[1], accuracy=0.87), row_of(plan[2], exit_code=8)]
        line = tables.by_method(found, 0.88).splitlines()[2]
        self.assertIn("| 4 | none | 5 | 2 (1 failed) | 88.00 (1.41) | 2.0 (1 of 2) | 10 | 1.00 | 0.25 |", line)

    def test_TheRootRateStandsBelowItsVariant(self):
        plan = plans.methods(plans.Scope((4,), 5, 1), ["none", "gosgd"])
        found = [row_of(plan[0], exit_code=8), row_of(plan[1]), row_of(plans.at_root_rate(plan[0]))]
        names = [line.split(" | ")[1] for line in tables.by_method(found, 0.88).splitlines()[2:]]
        self.assertEqual(names, ["none", "none, sqrt scaling", "gosgd"])

    def test_GossipIsComparedWithAllReduceOverTheSeedsOfBoth(self):
        plan = plans.methods(plans.Scope((4,), 5, 2), ["gossip-grad", "allreduce"])
        found = [row_of(settings, accuracy=accuracy) for settings, accuracy in zip(plan, (0.9, 0.902, 0.5))]
        self.assertTrue(tables.accuracy_gaps(found).endswith(": -0.20 with 4 workers."))
        self.assertEqual(tables.accuracy_gaps(found[:1]), "")

    def test_ATableWithoutRowsIsEmpty(self):
        self.assertEqual(tables.section("methods", [], [], 0.88), "")

    def test_LinesWithoutAMethodAreNamedByWhatIsSet(self):
        scope = plans.Scope((2,), 5, 1, overlaps=("step",))
        names = [tables.name_of(settings) for settings in plans.payloads(scope, None)[:2]]
        self.assertEqual(names, ["p = 1", "p = 2, `weights-momentum, step`"])

    def test_ExchangesLeftOutAreCountedByRun(self):
        plan = plans.methods(plans.Scope((4,), 5, 3), ["easgd"])
        found = [row_of(plan[0]), {**row_of(plan[1]), "skipped_exchanges": 1083}]
        diverged = {**row_of(plan[2], exit_code=8), "skipped_exchanges": None}
        self.assertEqual(tables.left_out([*found, diverged]), "1 of 2 runs skipped exchanges: p = 4, `easgd synchronous` (seed 1): 1,083.")
        self.assertEqual(tables.left_out([found[0], diverged]), "No run skipped an exchange.")
        self.assertEqual(tables.left_out([diverged]), "")


class Page(unittest.TestCase):
    def test_OnlyTheNamedTableChanges(self):
        text = "before\n"
        for name in ("methods", "methods-bn"):
            text += f"<!-- {name}: written by scripts/bench convergence -->\nold\n<!-- end of {name} -->\nbetween\n"
        new = page.put_table(text, "convergence", "methods-bn", "a table")
        self.assertEqual(new.count("old"), 1)
        self.assertEqual(page.put_table(new, "convergence", "methods-bn", "old"), text)

    def test_TheFileGetsTheTableAndNothingIsLeftBeside(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "page.md"
            path.write_text("<!-- a: written by scripts/bench shaped -->\nold\n<!-- end of a -->\n")
            page.update(path, "shaped", {"a": "new"})
            self.assertEqual(path.read_text(), "<!-- a: written by scripts/bench shaped -->\nnew\n<!-- end of a -->\n")
            self.assertEqual(list(path.parent.iterdir()), [path])

    def test_ANewTableGetsAPlaceOnceItHasResults(self):
        text = "<!-- a: written by scripts/bench shaped -->\nold\n<!-- end of a -->\n"
        self.assertEqual(page.put_table(text, "shaped", "b", ""), text)
        new = page.put_table(text, "shaped", "b", "rows")
        self.assertEqual(new, text + "\n## B\n\n<!-- b: written by scripts/bench shaped -->\nrows\n<!-- end of b -->\n")
        self.assertEqual(page.put_table(new, "shaped", "b", "rows"), new)

    def test_APageWithoutThePlaceIsRefused(self):
        with self.assertRaisesRegex(ValueError, "no place for the table 'methods'"):
            page.put_table("nothing", "convergence", "methods", "")

    def test_TheFileIsNamed(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "sheet.md"
            with self.assertRaisesRegex(ValueError, "sheet.md: .*No such file"):
                page.with_tables(path, "convergence", {"methods": ""})
            path.write_text("nothing")
            with self.assertRaisesRegex(ValueError, "sheet.md: no place for the table 'methods'"):
                page.with_tables(path, "convergence", {"methods": ""})


if __name__ == "__main__":
    unittest.main()
