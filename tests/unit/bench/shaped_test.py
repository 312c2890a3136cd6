# SPDX-License-Identifier: Apache-2.0
"""What `scripts/bench shaped` counts and writes of what it measures."""
import contextlib
import io
import json
import pathlib
import signal
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "bench/shaped"), str(ROOT / "tests/support")]
import equal_load  # noqa: E402
import main  # noqa: E402
import page  # noqa: E402
import tables  # noqa: E402
import turns  # noqa: E402


def step(method, milliseconds, floor, workers=4, mbit=200):
    return {"method": method, "workers": workers, "mbit": mbit, "step_seconds": milliseconds / 1e3, "floor_seconds": floor / 1e3,
            "exposed": 0.5, "sent_bytes_per_step": 10.0, "reason": ""}


class BesidePeer(unittest.TestCase):
    def test_StepsAndWhatIsAboveEachFloorByWorkers(self):
        rows = [step(tables.OURS, 20, 10, workers=4), step(tables.OURS, 19, 12, workers=2), step(tables.PEER, 60, 30, workers=4),
                step(tables.PEER, 50, 45, workers=2), step("none", 10, 10)]
        self.assertEqual(tables.beside_peer(rows).splitlines()[-1], "| 200 | 19.0 / 20.0 | 7.0 / 10.0 | 50.0 / 60.0 | 5.0 / 30.0 |")

    def test_WithoutAPeerThereIsNoTable(self):
        self.assertEqual(tables.beside_peer([step(tables.OURS, 20, 10)]), "")


class Turns(unittest.TestCase):
    def test_AllAreTimedOnceARoundUntilTheyFail(self):
        calls = []

        def timer(method, results):
            def call():
                calls.append(method)
                return results.pop(0)
            return call

        good = [({"step_seconds": seconds}, "") for seconds in (3, 1, 2)]
        taken = turns.take(3, {(2, 100, "a"): timer("a", good), (2, 100, "b"): timer("b", [good[0], (None, "it broke")])}, lambda _: None)
        self.assertEqual(calls, ["a", "b", "a", "b", "a"])
        self.assertEqual(turns.median(taken[2, 100, "a"][0], "step_seconds"), 2)
        self.assertEqual(taken[2, 100, "b"], ([{"step_seconds": 3}], "it broke"))


def metrics(job, steps, seconds, waited=0.0):
    return "".join([f'gossipgrad_steps_total{{train_job="{job}",worker="w"}} {steps}\n',
                    f'gossipgrad_step_phase_seconds_total{{phase="forward",train_job="{job}",worker="w"}} {seconds - waited}\n',
                    f'gossipgrad_step_phase_seconds_total{{phase="comm_wait",train_job="{job}",worker="w"}} {waited}\n'])


class TwoWorkers:
    """A stand-in for a Testbed, with the pages of metrics that its workers show one after the other."""

    def __init__(self, pages, submit=("sleep", "60")):
        self.pages = [list(pages_of_one) for pages_of_one in pages]
        self.submit = list(submit)
        self.names = []
        self.cancelled = []

    def worker_hosts(self):
        return range(1, 3)

    def submission(self, *_):
        self.names.append(f"job-{len(self.names) + 1}")
        return self.names[-1], []

    def command(self, *_):
        return self.submit

    def metrics(self, host):
        pages = self.pages[host - 1]
        return pages.pop(0) if len(pages) > 1 else pages[0]

    def ggctl(self, verb, name, timeout):
        self.cancelled.append((verb, name))

    def raise_if_broken(self):
        pass

    def last_words(self):
        return "last words"


class EqualLoad(unittest.TestCase):
    def test_OnlyWhatAllDidWhileAllRanCounts(self):
        # The first job's beginning was fast, because the other one had not begun.
        first = [metrics("job-1", 50, 50), metrics("job-1", 100, 100), metrics("job-1", 110, 130, 10), metrics("job-1", 120, 160, 20)]
        second = ["", metrics("job-2", 5, 900), metrics("job-2", 9, 912), metrics("job-2", 15, 930, 10)]
        running = TwoWorkers([first, second])
        with mock.patch("time.sleep"):
            timing, reason = equal_load.time_jobs(running, "job.yaml", {}, 2, 10)
        self.assertEqual((timing, reason), ({"step_seconds": 90 / 30, "exposed": 30 / 90}, ""))
        self.assertEqual(running.cancelled, [("cancel", "job-1"), ("cancel", "job-2")])

    def test_AJobThatIsOverDoesNotCount(self):
        both = metrics("old", 1000, 7) + metrics("job-1", 3, 6, 2)
        self.assertEqual(equal_load.loop_of(both, {"job-1", "job-2"}), equal_load.Loop(3, 6, 2))
        self.assertEqual(equal_load.loop_of(metrics("old", 1000, 7), {"job-1"}), equal_load.Loop())

    def test_AJobThatEndsByItselfFailsTheTimingWithItsReason(self):
        ended = ["sh", "-c", """echo '{"status": {"reason": "worker-1 died"}}'; exit 8"""]
        running = TwoWorkers([[""], [""]], submit=ended)
        self.assertEqual(equal_load.time_jobs(running, "job.yaml", {}, 1, 10), (None, "worker-1 died"))
        self.assertEqual(running.cancelled, [("cancel", "job-1")])

    def test_WhoDoesNotGetOnIsGivenUp(self):
        running = TwoWorkers([[metrics("job-1", 7, 7)], [metrics("job-1", 2, 7)]])
        with mock.patch.object(equal_load, "LONGEST_STANDSTILL", 0), mock.patch("time.sleep"):
            timing, reason = equal_load.time_jobs(running, "job.yaml", {}, 1, 10)
        self.assertIsNone(timing)
        self.assertIn("last words", reason)

    def test_TheTableShowsHowMuchAStepGrowsWithTheJob(self):
        rows = [{"workers": workers, "jobs": 8 // workers, "mbit": mbit, "method": "m", "step_seconds": seconds, "exposed": 0.5, "reason": ""}
                for workers, mbit, seconds in ((2, 500, 0.02), (8, 500, 0.03), (2, 100, 0.1), (8, 100, None))]
        lines = tables.equal_load(rows).splitlines()
        self.assertIn("8 workers run at all times, as 4 jobs of 2, 1 job of 8", lines[0])
        self.assertEqual(lines[-2:], ["| 100 | m | 100.0 (50%) | - | - |  |", "| 500 | m | 20.0 (50%) | 30.0 (50%) | 1.50 |  |"])


class CommandLine(unittest.TestCase):
    def refuses(self, *words):
        with contextlib.redirect_stderr(io.StringIO()) as said, self.assertRaises(SystemExit) as end:
            main.parse(["--equal-load", *words])
        self.assertEqual(end.exception.code, 2)
        return said.getvalue()

    def test_AtEqualLoadSizesMustFillTheLargest(self):
        self.assertIn("8 workers cannot be divided", self.refuses("--workers", "3,8"))
        self.assertIn("no peer", self.refuses("--peer-python", "/usr/bin/python3"))

    def test_AtEqualLoadNothingElseIsMeasuredAndQuickKeepsTheLoad(self):
        args = main.parse(["--equal-load", "--quick"])
        self.assertEqual((args.workers, args.room, args.peer_python), ([2], 8, "none"))


class Stopping(unittest.TestCase):
    def test_ASecondSignalDoesNotInterruptTheRemoving(self):
        for number in main.STOPPING:
            self.addCleanup(signal.signal, number, signal.signal(number, main.stop))
        with self.assertRaises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
        for number in main.STOPPING:
            signal.raise_signal(number)


class Documents(unittest.TestCase):
    def test_WhatWasNotMeasuredStaysInTheRecord(self):
        with tempfile.TemporaryDirectory() as folder, mock.patch.object(main, "RECORD", pathlib.Path(folder) / "shaped.json"), \
                mock.patch.object(main, "write_tables"):
            main.RECORD.write_text(json.dumps({"sources": {"steps": "a", "equal_load": "b"}, "steps": [1], "equal_load": [2]}))
            main.record({"sources": {"equal_load": "c"}, "equal_load": [3]})
            self.assertEqual(json.loads(main.RECORD.read_text()),
                             {"sources": {"steps": "a", "equal_load": "c"}, "steps": [1], "equal_load": [3]})

    def test_EveryTableIsWhatTheRecordSays(self):
        self.assertEqual(main.PAGE.read_text(), page.with_tables(main.PAGE, "shaped", main.sections()), "write them by: scripts/bench tables")

    def test_WhatWasLeftOutHasNoSection(self):
        self.assertEqual(tables.sections({"steps": [], "equal_load": None}), {})
        source = {"command": "c", "version": "1.0-aaa", "date": "2026-01-02", "machine": "a CPU"}
        self.assertEqual(list(tables.sections({"sources": {"steps": source}, "steps": [step("none", 1, 1)]})), ["steps"])


if __name__ == "__main__":
    unittest.main()
