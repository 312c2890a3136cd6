# SPDX-License-Identifier: Apache-2.0
"""The ledger on logs made by hand: each cause is counted exactly, and one sample more, less or other is a problem."""
import collections
import itertools
import unittest

import ledger
from bag import Bag

SAMPLES, BATCH = 8, 2
ALL = "01234567"  # a digit is a sample
FINISHED = [{"message": "job finished"}]
TROUBLE = [{"message": "sample ring problem, training continues"}]
SETS = ("known", "part", "read", "fillers", "given", "taken")


def text(samples):
    again = collections.Counter(samples) - collections.Counter(set(samples))
    return ",".join([f"{sum(1 << int(sample) for sample in set(samples)):02x}", *again.elements()])


def view(number, rank, size, epoch=1, message="job continues with other members", tuning="", batches=None):
    return [{"message": message, "view": number, "rank": rank, "workers": size, "tuning": tuning},
            {"message": "samples shared", "batches": batches or ",".join([str(BATCH)] * size)},
            {"message": "samples open", "section": 0, "epoch": epoch}]


def begin(rank, size=2, number=1):
    return view(number, rank, size, message="job assigned") + [{"message": "job running"}]


def dealt(epoch, part, known=""):
    return [{"message": "samples dealt", "epoch": epoch, "known": known, "part": part}]


def reads(epoch, part, only=None, known="", **more):
    return dealt(epoch, part, known) + [{"message": "samples read", "read": only or part, "fillers": "", "given": "", "taken": "", **more}]


def judge(logs, epochs=1, ring=False):
    records_of = {f"w{number}": [{field: text(value) if field in SETS else value for field, value in record.items()} for record in log]
                  for number, log in enumerate(logs)}
    return ledger.Ledger(records_of, ledger.Job(SAMPLES, epochs, BATCH, ring))


def off_by_one(samples):
    yield from (samples + other for other in ALL)
    for sample in samples:
        yield from (samples.replace(sample, other, 1) for other in ("", *ALL) if other != sample)


class Ledger(unittest.TestCase):

    def exact(self, logs, totals, **job):
        """And no single sample may be otherwise in what the first worker knew, got or read."""
        found = judge(logs, **job)
        self.assertEqual((found.problems, found.totals), ([], totals))
        for (index, record), field in itertools.product(enumerate(logs[0]), ("known", "part", "read")):
            for wrong in off_by_one(record[field]) if field in record else ():
                log = [*logs[0][:index], {**record, field: wrong}, *logs[0][index + 1:]]
                self.assertTrue(judge([log, *logs[1:]], **job).problems, f"{field} = {wrong} in {record}")
        return [(epoch, cause, samples.indices()) for epoch, cause, samples in found.unread]

    def wrong(self, logs, problem, **job):
        self.assertIn(problem, "\n".join(judge(logs, **job).problems))

    def test_fillers_make_the_last_batches_full_and_no_more(self):
        others = [begin(1, 3) + reads(1, "345", fillers="3") + FINISHED, begin(2, 3) + reads(1, "67", fillers="67") + FINISHED]
        self.exact([begin(0, 3) + reads(1, "012", fillers="0") + FINISHED, *others], {ledger.ONCE: 8, ledger.FILLER: 4})
        self.wrong([begin(0, 3) + reads(1, "012", fillers="01"), *others], "have room for 1")

    def test_one_sample_in_two_parts(self):
        logs = [begin(0) + reads(1, "0124") + FINISHED, begin(1) + reads(1, "4567") + FINISHED]
        self.wrong(logs, "1 samples were dealt twice, such as [4]")
        self.wrong(logs, "1 samples were read by nobody, such as [3]")

    def test_what_a_lost_worker_has_read_is_read_again_and_nothing_else(self):
        first, lost = begin(0) + reads(1, "0123", "01") + view(2, 0, 1), begin(1) + reads(1, "4567", "45")
        self.exact([first + reads(1, "234567", known="01") + FINISHED, lost], {ledger.ONCE: 8, ledger.GONE: 2})
        self.wrong([first + reads(1, "1234567", known="0", fillers="0") + FINISHED, lost], "1 samples that members had read were dealt again")

    def test_both_sides_of_a_partition_read_until_they_meet(self):
        stays = begin(0) + reads(1, "0123") + view(2, 0, 1) + reads(1, "4567", known="0123") + view(3, 0, 2)
        apart = begin(1) + reads(1, "4567", "45") + view(3, 1, 2)
        nothing = reads(1, "", known=ALL) + FINISHED
        self.exact([stays + nothing, apart + nothing], {ledger.ONCE: 8, ledger.APART: 2})
        self.wrong([stays + reads(1, "0123") + FINISHED, apart + reads(1, "4567") + FINISHED], "8 samples that members had read were dealt again")

    def test_what_both_sides_have_read_between_them_needs_no_other_deal(self):
        stays = begin(0) + reads(1, "0123") + view(2, 0, 1) + reads(1, "4567", "45", known="0123") + view(3, 0, 2, 2) + FINISHED
        self.assertEqual(judge([stays, begin(1) + reads(1, "4567", "67") + view(3, 1, 2, 2)]).problems, [])
        self.wrong([stays, begin(1) + reads(1, "4567", "56") + view(3, 1, 2, 2)], "not gone back to")

    def test_nobody_goes_back_to_a_closed_epoch(self):
        self.wrong([begin(0, 1) + reads(1, ALL) + view(2, 0, 1, 2) + view(3, 0, 1, 1)], "it has gone back")

    def test_a_checkpoint_has_only_what_was_read(self):
        def again(known, part):
            return begin(0, 1, 2) + [{"message": "samples restored", "epochs": f"1:{text(known)}"}] + reads(1, part, known=known) + FINISHED

        before = begin(0, 1) + reads(1, ALL, "0123")
        self.exact([again("01", "234567"), before], {ledger.ONCE: 8, ledger.RESTART: 2})
        self.wrong([again("04", "123567"), before], "1 samples that nobody has read are in a checkpoint")

    def test_what_a_lost_worker_leaves_is_named_and_with_the_ring_gone_back_to(self):
        past = begin(0) + reads(1, "0123") + view(2, 0, 1, 2) + reads(2, ALL) + FINISHED
        for lost, cause, samples in ((reads(1, "4567", "45"), ledger.LEFT, [6, 7]), ([], ledger.LEFT, [4, 5, 6, 7]),
                                     (dealt(1, "4567"), ledger.UNTOLD, [4, 5, 6, 7])):
            logs = [past, begin(1) + lost]
            self.assertEqual(self.exact(logs, {ledger.ONCE: 16 - len(samples), cause: len(samples)}, epochs=2), [(1, cause, samples)])
            self.wrong(logs, "not gone back to", epochs=2, ring=True)

    def test_a_member_that_stays_leaves_nothing(self):
        self.wrong([begin(0) + reads(1, "0123") + view(2, 0, 2, 2) + FINISHED, begin(1) + reads(1, "4567", "45") + view(2, 1, 2, 2) + FINISHED],
                   "not gone back to")

    def test_a_trade_that_is_half_done_explains_its_own_samples_only(self):
        def logs(taken="45", part="2345", trouble=TROUBLE):
            return [begin(0) + reads(1, "0123", given="01", taken=taken) + trouble + reads(2, part) + FINISHED,
                    begin(1) + reads(1, "4567", given="4567", taken="0123") + reads(2, "0123") + FINISHED]

        unread = self.exact(logs(), {ledger.ONCE: 14, ledger.RING_TWICE: 2, ledger.RING_UNREAD: 2}, epochs=2, ring=True)
        self.assertEqual(unread, [(2, ledger.RING_UNREAD, [6, 7])])
        self.wrong(logs(part="2340"), "without a trade", epochs=2, ring=True)
        self.wrong(logs("40", "2340"), "other samples than its neighbour gave", epochs=2, ring=True)
        self.wrong(logs(trouble=[]), "did not say so", epochs=2, ring=True)

    def test_with_shares_parts_and_batches_differ_and_all_is_read(self):
        def logs(fast=None, slow=None, batches=("2,1", "2,1")):
            return [begin(0) + view(2, 0, 2, batches=batches[0]) + (fast or reads(1, "01234", fillers="0")) + FINISHED,
                    begin(1) + view(2, 1, 2, batches=batches[1]) + (slow or reads(1, "567")) + FINISHED]

        self.exact(logs(), {ledger.ONCE: 8, ledger.FILLER: 1})
        self.wrong(logs(batches=("2,2", "2,2")), "its part has 5 samples, not 4")
        self.wrong(logs(batches=("2,1", "2,2")), "it divides a step as (2, 2)")
        self.wrong(logs(batches=("5,3", "5,3")), "it divides a step as (5, 3)")
        self.wrong(logs(fast=reads(1, "01234", "0123")), "had not taken the steps that were due")
        self.wrong(logs(slow=reads(1, "456")), "1 samples were read by nobody, such as [7]")
        self.wrong(logs(slow=reads(1, "567", fillers="1")), "have room for 0")

    def test_a_paused_ring_moves_no_sample(self):
        def logs(second="0123", **trade):
            return [begin(0) + view(2, 0, 2, tuning="ring=paused") + reads(1, "0123", **trade) + reads(2, second) + FINISHED,
                    begin(1) + view(2, 1, 2, tuning="ring=paused") + reads(1, "4567") + reads(2, "4567") + FINISHED]

        self.exact(logs(), {ledger.ONCE: 16}, epochs=2, ring=True)
        self.wrong(logs("4523", given="01", taken="45"), "while the ring was paused", epochs=2, ring=True)

    def test_logs_that_say_nothing_prove_nothing(self):
        self.wrong([[]], "nobody has begun it")


class Bags(unittest.TestCase):

    def test_they_count_like_counters(self):
        some = [samples for size in range(5) for samples in itertools.combinations_with_replacement("017", size)]
        for a, b, operation in itertools.product(some, some, ("__add__", "__sub__", "__and__")):
            expected = getattr(collections.Counter(a), operation)(collections.Counter(b))
            self.assertEqual(sorted(getattr(Bag.parse(text(a)), operation)(Bag.parse(text(b))).indices()), sorted(map(int, expected.elements())))
