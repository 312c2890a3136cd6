# SPDX-License-Identifier: Apache-2.0
"""What the checks excuse and what they do not, and the time after a kill, on logs made by hand."""
import unittest
from types import SimpleNamespace

import checks
import logs
import recovery

VIEW_2 = {"message": "job continues with other members", "view": "2"}


def at(second, **fields):
    return {"time": f"2026-01-01T00:00:{second:02}Z", **fields}


class Model(unittest.TestCase):

    def excused(self, dismissed_at=None, flaw=None, lost_at=1):
        status = {"state": "Failed", "reason": "the trained model was not written", "workers": [{"name": "a", "pid": 7, "rank": 0}]}
        daemon = SimpleNamespace(name="a", process=SimpleNamespace(pid=7), dismissed_at=dismissed_at)
        records_of = {"a": [at(5, message="job finished")], "coordinator": [at(lost_at, message="worker a was lost: no heartbeat")]}
        return checks.nobody_could_write(status, SimpleNamespace(flaws={"a": flaw}), [daemon], records_of)

    def test_a_sound_worker_must_write_it(self):
        self.assertFalse(self.excused())
        self.assertTrue(self.excused(dismissed_at=6))
        self.assertTrue(self.excused(flaw="full-disk"))
        self.assertTrue(self.excused(lost_at=6))


class Newcomers(unittest.TestCase):

    def test_several_that_join_in_one_view_are_all_known(self):
        event = at(1, reason="WorkerJoined", worker="", message="worker a (host h, pid 1), worker b (host h, pid 2) join; 3 workers continue as view 9")
        self.assertEqual(logs.joined([event]), {"a", "b"})


class Recovery(unittest.TestCase):

    def test_the_time_ends_with_the_first_step_of_the_new_view(self):
        killed = logs.moment(at(1)["time"])
        log = [at(0, message="first step done", view="1"), at(2, **VIEW_2), at(3, message="job prepared"), at(5, message="first step done", view="2")]
        found = recovery.seconds_after_kills([SimpleNamespace(name="b", dismissed_at=killed)], {"a": log},
                                             [SimpleNamespace(kind="kill", whom="b", began=killed)],
                                             [at(2, reason="WorkerLost", worker="b", message="1 worker continues as view 2")])
        self.assertEqual(found, [4])

    def test_a_reading_that_outlasts_the_next_fault_counts_and_a_newcomer_does_not(self):
        killed = logs.moment(at(1)["time"])
        step = at(8, message="first step done", view="3")
        found = recovery.seconds_after_kills([SimpleNamespace(name="b", dismissed_at=killed)], {"a": [step], "c": [at(3, message="job assigned"), step]},
                                             [SimpleNamespace(kind="kill", whom="b", began=killed), SimpleNamespace(kind="hang", began=killed + 1)],
                                             [at(2, reason="WorkerLost", worker="b", message="1 worker continues as view 2")])
        self.assertEqual(found, [7])
