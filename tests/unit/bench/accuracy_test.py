# SPDX-License-Identifier: Apache-2.0
"""What `scripts/bench accuracy` says of what it measures."""
import pathlib
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "bench/accuracy"))
import main  # noqa: E402
import tables  # noqa: E402


def rows(side, *accuracies):
    return [{"side": side, "seed": seed, "accuracy": accuracy, "train_loss": 0.25, "reason": ""}
            for seed, accuracy in enumerate(accuracies, start=1)]


def report(*of_rows):
    return {"sources": [], "model": "cifarnet", "epochs": 5, "steps": 4690, "rows": [row for some in of_rows for row in some]}


class Summary(unittest.TestCase):
    def test_MeansAreComparedInPoints(self):
        means = tables.summary(rows(tables.OURS, 0.91, 0.92, 0.93) + rows(tables.PEER, 0.915, 0.915, 0.915))
        self.assertAlmostEqual(means["above"], 0.5)
        self.assertAlmostEqual(means[tables.OURS][1], 1.0)
        self.assertAlmostEqual(means[tables.PEER][1], 0.0)

    def test_ThereIsNoneWithoutBothSides(self):
        self.assertIsNone(tables.summary(rows(tables.OURS, 0.9)))
        self.assertIsNone(tables.summary(rows(tables.OURS, 0.9) + rows(tables.PEER, None)))


class Table(unittest.TestCase):
    def test_EachSeedHasALineAndTheVerdictFollows(self):
        text = tables.table(report(rows(tables.OURS, 0.91, 0.92), rows(tables.PEER, 0.912, 0.914)))
        self.assertIn("| 1 | 91.00 | 91.20 | 0.2500 | 0.2500 |  |", text)
        self.assertIn("+0.20 points is within", text)
        self.assertIn("-0.80 points is more than", tables.table(report(rows(tables.OURS, 0.904), rows(tables.PEER, 0.912))))

    def test_ARunThatFailedSaysWhy(self):
        failed = [{"side": tables.PEER, "seed": 1, "accuracy": None, "reason": "no torch"}]
        self.assertIn("| 1 | 90.00 | - | 0.2500 | - | no torch |", tables.table(report(rows(tables.OURS, 0.9), failed)))


class CommandLine(unittest.TestCase):
    def test_QuickIsOneShortRunOfEachSide(self):
        args = main.parse(["--quick"])
        self.assertEqual((args.epochs, args.seeds, args.steps), (1, 1, main.QUICK_STEPS))
        self.assertIn("train.max_steps=20", main.settings(args, 1))


if __name__ == "__main__":
    unittest.main()
