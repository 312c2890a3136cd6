# SPDX-License-Identifier: Apache-2.0
"""What the checks excuse and what they do not, and the time after a kill, on logs made by hand."""
import unittest
from types import SimpleNamespace

import checks
import ledger
import logs
import recovery

BEGIN = [{"message": "job assigned", "view": "1", "rank": "0"}, {"message": "job running"}]
VIEW_2 = {"message": "job goes on with other members", "view": "2"}


def read(epoch, begin, end):
    return {"message": "samples read", "epoch": str(epoch), "bits": f"{(1 << end) - (1 << begin):x}"}


def at(second, **fields):
    return {"time": f"2026-01-01T00:00:{second:02}Z", **fields}


class Ledger(unittest.TestCase):

    def judge(self, epochs, exchange="ring", **records_of):
        """(epochs with problems, excused ones)"""
        plan = SimpleNamespace(epochs=epochs, samples=120, method={"algorithm": "gossip-grad"},
                               settings={"train.batch_size": 1, "data.exchange": exchange})
        found = ledger.check({name: BEGIN + records for name, records in records_of.items()}, plan)
        return tuple([int(text.split(":")[0].split()[1]) for text in texts] for texts in found)

    def test_an_epoch_that_ends_in_the_new_view_must_be_whole(self):
        self.assertEqual(self.judge(1, a=[VIEW_2, read(1, 0, 120)], b=[]), ([], []))
        self.assertEqual(self.judge(1, a=[VIEW_2, read(1, 0, 119)], b=[]), ([1], []))

    def test_a_lost_worker_excuses_its_own_part_and_no_more(self):
        self.assertEqual(self.judge(2, a=[read(1, 0, 60), VIEW_2, read(2, 0, 120)], b=[]), ([], [1]))
        self.assertEqual(self.judge(2, a=[read(1, 0, 59), VIEW_2, read(2, 0, 120)], b=[]), ([1], []))

    def test_later_epochs_are_gone_back_to_with_the_ring_only(self):
        alone = [read(1, 0, 60), read(2, 0, 60), VIEW_2, read(3, 0, 120)]
        self.assertEqual(self.judge(3, a=alone, b=[]), ([2], [1]))
        self.assertEqual(self.judge(3, "none", a=alone, b=[]), ([], [1, 2]))

    def test_a_change_excuses_few_duplicates_and_in_its_own_epoch_only(self):
        a = [VIEW_2, read(1, 0, 61), read(2, 0, 61)]
        self.assertEqual(self.judge(2, a=a, b=[VIEW_2, read(1, 60, 120), read(2, 60, 120)], c=[]), ([2], [1]))
        self.assertEqual(self.judge(1, a=a, b=[VIEW_2, read(1, 30, 120)], c=[]), ([1], []))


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


class Recovery(unittest.TestCase):

    def test_the_time_ends_with_the_first_step_of_the_new_view(self):
        killed = logs.moment(at(1)["time"])
        log = [at(0, message="first step done", view="1"), at(2, **VIEW_2), at(3, message="job prepared"), at(5, message="first step done", view="2")]
        found = recovery.seconds_after_kills([SimpleNamespace(name="b", dismissed_at=killed)], {"a": log},
                                             [SimpleNamespace(kind="kill", whom="b", began=killed)],
                                             [at(2, reason="WorkerLost", worker="b", message="1 worker goes on as view 2")])
        self.assertEqual(found, [4])
