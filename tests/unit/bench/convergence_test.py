# SPDX-License-Identifier: Apache-2.0
"""What `scripts/bench convergence` measures next, and what it keeps; ggctl is a stand-in."""
import argparse
import io
import json
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

from convergence_support import DIVERGED, ROOT, fails, measure_all, methods_table, row_of, source  # finds the modules below
import main
import plans
import provenance
import rows
import runs


class RootRate(unittest.TestCase):
    def test_OneFailedSeedBringsAllSeedsOfThatVariantAndSize(self):
        made = measure_all([methods_table()], fails("none", 8, {2}))
        root = [s for _, s in made if plans.is_at_root_rate(s)]
        self.assertEqual([(s["method"], s["workers"], s["train.seed"]) for s in root],
                         [("none, sqrt scaling", 8, seed) for seed in (1, 2, 3)])
        self.assertTrue(all(s["learning_rate.scaling"] == "sqrt" and s["exchange.algorithm"] == "none" for s in root))

    def test_NothingFailedNothingAdded(self):
        self.assertEqual(len(measure_all([methods_table()], lambda _: 0)), 2 * 2 * 3)

    def test_VariantsAreTakenOneByOne(self):
        made = measure_all([methods_table(("easgd",))], fails("eamsgd", 4, {3}))
        root = {(s["method"], s.get("optimizer.nesterov")) for _, s in made if plans.is_at_root_rate(s)}
        self.assertEqual(root, {("eamsgd, sqrt scaling", "true")})

    def test_AFailureAtTheRootRateIsAResult(self):
        made = measure_all([methods_table(("none",))], lambda s: 8)
        self.assertEqual(len(made), 6 + 6)

    def test_ALinearRuleOfAllSeedsGoesFirst(self):
        made = measure_all([methods_table()], fails("none", 4, {1}))
        self.assertEqual([plans.is_at_root_rate(s) for _, s in made], [False] * 12 + [True] * 3)

    def test_AnotherRuleIsNotMeasuredTwice(self):
        table = methods_table(("none:learning_rate.scaling=sqrt",))
        self.assertEqual(len(measure_all([table], lambda _: 8)), 6)
        self.assertEqual(len(measure_all([methods_table(linear=False)], lambda _: 8)), 12)

    def test_RowsThatAreNotNeededAreKeptAndNotShown(self):
        table = methods_table(("none",))
        table.put(row_of(plans.at_root_rate(table.plan()[0])), source())
        measure_all([table], lambda _: 0)
        self.assertEqual((len(table.rows), len(table.shown())), (7, 6))


class Order(unittest.TestCase):
    def test_FirstSeedOfAllTablesMethodsAndSizesGoesFirst(self):
        other = plans.Scope((4,), 3, 3, ("model.name=lenet-bn",))
        both = [methods_table(), rows.Rows("methods-bn", plans.methods(other, ["none"]), other.set)]
        made = measure_all(both, lambda _: 0)
        self.assertEqual([(name, s["train.seed"]) for name, s in made],
                         [entry for seed in (1, 2, 3) for entry in [("methods", seed)] * 4 + [("methods-bn", seed)]])

    def test_AnInterruptedMeasurementGoesOnWhereItWas(self):
        outcome = fails("none", 8, {1, 3})
        whole = measure_all([methods_table()], outcome)
        for most in range(len(whole)):
            with tempfile.TemporaryDirectory() as folder:
                path = pathlib.Path(folder) / "rows.json"
                first = measure_all([methods_table(path=path)], outcome, most=most)
                second = measure_all([methods_table(path=path)], outcome)
                self.assertEqual(first + second, whole)


class TwoAtOnce(unittest.TestCase):
    def test_CommandsThatShareAFileLoseNoRow(self):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder) / "rows.json"
            both = [methods_table(path=path), methods_table(path=path)]
            plan = both[0].plan()
            for i, settings in enumerate(plan):
                both[i % 2].put(row_of(settings), source())
            self.assertEqual([methods_table(path=path).row_of(settings)["settings"] for settings in plan], plan)


class Stale(unittest.TestCase):
    def filled(self, version):
        table = methods_table()
        for settings in table.plan():
            table.put(row_of(settings), source(version))
        return table

    def test_ATableNeverMixesVersions(self):
        table = self.filled("old")
        table.put(row_of(table.plan()[0]), source("new"))
        self.assertEqual((len(table.rows), table.sources), (1, [source("new")]))

    def test_AStaleTableIsDueAsAWhole(self):
        old, new = self.filled("old"), self.filled("new")
        main.forget_stale(main.parse([]), [old, new], "new")
        self.assertEqual(rows.due([old, new]), [])
        main.forget_stale(main.parse(["--stale"]), [old, new], "new")
        self.assertEqual((len(rows.due([old])), rows.due([new])), (12, []))

    def test_ChosenMethodsOnly(self):
        table = methods_table()
        args = main.parse(["methods", "--algorithms", "gosgd", "--stale"])
        self.assertFalse(args.own)
        self.assertEqual({s["method"] for _, s in rows.due([table], main.chosen(args))}, {"gosgd"})

    def test_AFailureWithoutDivergenceIsMeasuredAgain(self):
        table = self.filled("new")
        table.put(row_of(table.plan()[0], exit_code=4, reason="worker-1 was lost"), source("new"))
        table.put(row_of(table.plan()[1], exit_code=8), source("new"))
        self.assertEqual(rows.due([table])[0], (table, table.plan()[0]))
        self.assertEqual([s for _, s in rows.due([table]) if not plans.is_at_root_rate(s)], [table.plan()[0]])


class Own(unittest.TestCase):
    def test_ChangesLeaveTheRecordAlone(self):
        for words in (["--epochs", "1"], ["--set", "model.name=mlp"], ["--quick"], ["--algorithms", "easgd:period=8"],
                      ["--out", "x.json"], ["--workers", "4"], ["--seeds", "1"], ["--target", "0.9"]):
            self.assertFalse(main.parse(["methods", *words]).record, words)
        for words in ([], ["--stale"], ["--algorithms", "easgd"], ["--dry-run"], ["--seeds", "1", "--record"]):
            self.assertTrue(main.parse(["methods", *words]).record, words)

    def test_WhatIsNotGivenIsAsRecorded(self):
        scope, = main.scopes_of(main.parse(["methods", "--workers", "2", "--set", "a.b=c", "--quick"]), "methods").values()
        self.assertEqual((scope.workers, scope.epochs, scope.seeds, scope.set[0]), ((2,), 1, 1, "a.b=c"))

    def test_ImpossibleCombinationsAreRefused(self):
        for words, why in ((["--quick"], "needs one of"), (["methods", "--quick", "--record"], "cannot be combined"),
                           (["ablations", "--variants", "nothing"], "selects from"),
                           (["methods", "--variants", "baseline"], "selects from")):
            with mock.patch("sys.stderr", new_callable=io.StringIO) as said, self.assertRaises(SystemExit):
                main.parse(words)
            self.assertIn(why, said.getvalue())

    def test_VariantsSelectAblations(self):
        plan = plans.ablations(plans.Scope((8,), 5, 1), ["overlap=step"])
        self.assertEqual([(s["method"], s["exchange.overlap"]) for s in plan], [("overlap=step", "step")])


# Answers `compare` with what the file `answer` beside it holds, and an exit code.
STAND_IN = """#!{python}
import json, pathlib, signal, sys, time
folder = pathlib.Path(__file__).parent
if sys.argv[1] == "version":
    print(json.dumps({{"client": {{"version": "1.2.3"}}}}))
elif sys.argv[1] == "validate":
    print(json.dumps({{"spec": {{"exchange": {{"algorithm": "gossip-grad"}}, "learning_rate": {{"scaling": "linear"}}}}}}))
elif (folder / "hang").exists():
    def stop(*_):
        (folder / "stopped").write_text("")
        sys.exit(130)
    signal.signal(signal.SIGINT, stop)
    (folder / "started").write_text("")
    time.sleep(60)
else:
    answer = json.loads((folder / "answer").read_text())
    if "result" in answer:
        print(json.dumps({{"results": [answer["result"]]}}))
    else:
        print("unknown flag", file=sys.stderr)
    sys.exit(answer["code"])
"""


class Calls(unittest.TestCase):
    """main.py with a stand-in for ggctl."""

    def setUp(self):
        holder = tempfile.TemporaryDirectory()
        self.addCleanup(holder.cleanup)
        self.folder = pathlib.Path(holder.name)
        for name in provenance.BINARIES:
            (self.folder / name).write_text(STAND_IN.format(python=sys.executable))
            (self.folder / name).chmod(0o755)
        self.out = self.folder / "rows.json"
        self.words = [sys.executable, "-B", str(ROOT / "bench/convergence/main.py"), "methods", "--algorithms", "none", "--workers", "4",
                      "--seeds", "2", "--bin", str(self.folder), "--out", str(self.out)]

    def answer(self, code, **result):
        (self.folder / "answer").write_text(json.dumps({"code": code, **({"result": result} if result else {})}))

    def call(self, *more):
        return subprocess.run(self.words + list(more), text=True, capture_output=True, timeout=60)

    def recorded(self):
        return json.loads(self.out.read_text())["results"] if self.out.exists() else []

    def succeed(self):
        self.answer(0, **row_of({}))

    def test_TheFileNamesCommandVersionDateAndMachine(self):
        self.succeed()
        done = self.call()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(len(self.recorded()), 2)
        entry, = json.loads(self.out.read_text())["sources"]
        self.assertTrue(entry["command"].startswith("scripts/bench convergence methods --algorithms none --workers 4 --seeds 2 --out"))
        self.assertTrue(entry["version"].startswith("1.2.3"), entry)
        self.assertRegex(entry["date"], r"^\d{4}-\d\d-\d\d$")
        self.assertIn("cores", entry["machine"])
        self.assertIn("Measured at ", done.stdout)

    def test_OnlyStaleReplacesResultsOfAnotherVersion(self):
        self.succeed()
        self.call()
        before = self.out.read_text().replace('"1.2.3', '"0.0.0')
        self.out.write_text(before)
        done = self.call("--seeds", "3")
        self.assertEqual((done.returncode, self.out.read_text()), (1, before))
        self.assertIn("--stale replaces them", done.stderr)
        self.assertEqual(self.call("--seeds", "3", "--stale").returncode, 0)
        self.assertEqual(len(self.recorded()), 3)
        self.assertNotIn('"0.0.0', self.out.read_text())

    def test_DivergenceIsAResultAndBringsTheRootRate(self):
        self.answer(8, reason=DIVERGED)
        self.assertEqual(self.call().returncode, 0)
        self.assertEqual([row["settings"]["method"] for row in self.recorded()], ["none"] * 2 + ["none, sqrt scaling"] * 2)

    def test_AnotherFailureReplacesNoResultAndIsTriedOncePerCall(self):
        self.succeed()
        self.call()
        before = self.out.read_text().replace('"1.2.3', '"0.0.0')
        self.out.write_text(before)
        self.answer(4, reason="worker-1 was lost")
        done = self.call("--stale")
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertEqual(done.stderr.count("worker-1 was lost"), 2)
        self.assertEqual(self.out.read_text(), before)

    def test_ARefusedCommandEndsItAll(self):
        self.answer(2)
        done = self.call()
        self.assertEqual(done.returncode, 1)
        self.assertIn("unknown flag", done.stderr)
        self.assertEqual(self.recorded(), [])

    def test_MissingBinariesAreNamed(self):
        (self.folder / "gg-worker").unlink()
        done = self.call()
        self.assertEqual(done.returncode, 1)
        self.assertIn("has no gg-worker", done.stderr)

    def test_AnInterruptStopsTheRunAndRecordsNothingOfIt(self):
        for stop in (signal.SIGINT, signal.SIGTERM):
            with self.subTest(stop=stop):
                (self.folder / "hang").write_text("")
                process = subprocess.Popen(self.words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                deadline = time.monotonic() + 30
                while not (self.folder / "started").exists() and time.monotonic() < deadline:
                    time.sleep(0.02)
                process.send_signal(stop)
                self.assertEqual(process.wait(timeout=30), 130)
                self.assertTrue((self.folder / "stopped").exists())
                self.assertEqual(self.recorded(), [])
                (self.folder / "started").unlink()
                (self.folder / "stopped").unlink()

    def test_BinariesThatChangeMeanwhileMakeNoRow(self):
        args = argparse.Namespace(bin=self.folder, stale=None, own=True, algorithms=None)

        def rebuild(*_):
            (self.folder / "gg-worker").write_text("another one")
            return row_of({})

        with mock.patch.object(runs, "measure", rebuild), self.assertRaisesRegex(ValueError, "changed while they were measured"):
            main.measure_all(args, [methods_table(path=self.out)])
        self.assertEqual(self.recorded(), [])


class Version(unittest.TestCase):
    """Of a checkout in which docs and the program change."""

    def test_ResultsMakeNoOtherVersionAndTheProgramDoes(self):
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)

            def git(*words):
                subprocess.run(["git", "-C", name, "-c", "user.name=a", "-c", "user.email=a@b", *words], check=True, capture_output=True)

            def commit(file):
                (folder / file).parent.mkdir(exist_ok=True)
                (folder / file).write_text(file)
                git("add", "-A")
                git("commit", "-m", file)

            def version():
                with mock.patch.object(subprocess, "run", self.run_or_release):
                    return provenance.version("ggctl", folder)

            self.assertEqual(version(), "1.2.3")  # no checkout
            git("init")
            commit("worker/a.cc")
            first = version()
            self.assertRegex(first, r"^1\.2\.3-[0-9a-f]{10}$")
            commit("docs/a.json")
            (folder / "docs/a.json").write_text("more rows")
            self.assertEqual(version(), first)
            (folder / "worker/a.cc").write_text("changed")
            self.assertEqual(version(), first + "-dirty")
            git("commit", "-am", "changed")
            second = version()
            self.assertNotEqual(second, first)

            alone = provenance.is_current(second, folder)
            self.assertEqual([alone(v) for v in (first, second, None)], [False, True, False])
            # --stale SINCE keeps that commit and later ones.
            commit("worker/b.cc")
            since = provenance.is_current(version(), folder, provenance.commit_of(folder, "HEAD~1"))
            self.assertEqual([since(v) for v in (first, second, second + "-dirty", version(), None, "1.2.3", "1.2.3-0123456789")],
                             [False, True, False, True, False, False, False])
            with self.assertRaisesRegex(ValueError, "no such commit"):
                provenance.commit_of(folder, "nowhere")

    real_run = staticmethod(subprocess.run)

    @classmethod
    def run_or_release(cls, words, **more):
        if words[0] == "ggctl":
            return subprocess.CompletedProcess(words, 0, stdout='{"client": {"version": "1.2.3"}}')
        return cls.real_run(words, **more)


if __name__ == "__main__":
    unittest.main()
