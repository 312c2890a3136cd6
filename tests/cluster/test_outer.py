# SPDX-License-Identifier: Apache-2.0
"""The outer optimizer's state through checkpoints and changes of members."""
import json
import struct
import unittest

from gg_cluster import ClusterTest, CTest
from gg_daemons import Daemons, wait_for

DILOCO = ("exchange.algorithm=local-sgd", "exchange.period=12", "exchange.outer_optimizer=nesterov")
RECIPES = {
    "diloco": DILOCO,
    "streaming": (*DILOCO, "exchange.fragments=3", "exchange.encoding=bf16"),
    "slowmo": ("exchange.average_every=12", "exchange.outer_optimizer=heavy-ball"),
    "noloco": ("exchange.schedule=random", "exchange.period=3", "exchange.outer_optimizer=heavy-ball",
               "exchange.outer_momentum=0.5"),
}


def flags(*settings):
    return [word for setting in settings for word in ("--set", setting)]


def tensors(path):
    raw = path.read_bytes()
    begin = 8 + struct.unpack_from("<Q", raw)[0]
    return {name: raw[begin:][slice(*tensor["data_offsets"])]
            for name, tensor in json.loads(raw[8:begin]).items() if name != "__metadata__"}


@CTest(label="data", timeout=600)
class Resumes(ClusterTest):
    """Two workers and four epochs of eight steps. Only the first and the last checkpoint of a run are certain: the
    others are skipped while the disk is busy."""

    def train(self, name, *settings):
        """The final weights, and the warnings about the resume."""
        output = self.folder / f"{name}.safetensors"
        run = self.start("local", "run", "-f", self.job(samples=256, epochs=4), "--workers", 2,
                         *flags("train.deterministic=true", f"model.output={output}", "checkpoint.keep=9",
                                "checkpoint.every_epochs=2",
                                f"checkpoint.folder={self.folder / name}", *settings))
        self.assertEqual(run.finish(120), 0, run.stderr())
        return tensors(output), [line for line in run.stderr().splitlines() if "ResumeChanged" in line]

    def halfway(self, name):
        checkpoint, = (self.folder / name).glob("*/checkpoint-000001-*")
        return checkpoint

    def test_a_resumed_run_equals_the_uninterrupted_one(self):
        for name, recipe in RECIPES.items():
            with self.subTest(name):
                whole, _ = self.train(name, *recipe)
                state = tensors(self.halfway(name) / "replica-0001.outer.safetensors")
                self.assertTrue(any(state["momentum.fc1.weight"]), "no outer step was taken")
                resumed, warnings = self.train(f"{name}-resumed", *recipe,
                                               f"checkpoint.resume_from={self.halfway(name)}")
                self.assertEqual(([key for key in whole if resumed[key] != whole[key]], warnings), ([], []))

    def test_checkpoints_may_come_more_often_than_a_period_ends(self):
        for name, recipe in RECIPES.items():
            with self.subTest(name):
                self.train(name, *recipe, "checkpoint.every_steps=5")
                last = max((self.folder / name).glob("*/checkpoint-*"))
                state = tensors(last / "replica-0001.outer.safetensors")
                self.assertTrue(any(state["momentum.fc1.weight"]), "no outer step was taken")

    def test_a_resume_may_add_or_remove_the_optimizer(self):
        plain = DILOCO[:2]
        self.train("plain", *plain)
        self.assertEqual(list(self.folder.rglob("*.outer.*")), [])
        _, (warning,) = self.train("added", *DILOCO, f"checkpoint.resume_from={self.halfway('plain')}")
        self.assertIn("the outer optimizer starts", warning)
        self.train("diloco", *DILOCO)
        _, (warning,) = self.train("removed", *plain, f"checkpoint.resume_from={self.halfway('diloco')}")
        self.assertIn("outer optimizer state is dropped", warning)

    def test_a_layer_that_is_frozen_now_does_not_coast(self):
        self.train("first", *DILOCO)
        self.train("frozen", *DILOCO, f"checkpoint.resume_from={self.halfway('first')}",
                   "optimizer.rate_factors.fc1.*=0")
        last, = (self.folder / "frozen").glob("*/checkpoint-000002-*")
        state = tensors(last / "replica-0000.outer.safetensors")
        self.assertEqual(set(memoryview(state["momentum.fc1.weight"]).cast("f")), {0})
        self.assertTrue(any(state["momentum.fc2.weight"]))


class Joins(ClusterTest):

    def test_a_joining_worker_has_the_state_of_the_others(self):
        def states():
            """Of a checkpoint of three workers."""
            for manifest in self.folder.glob("*/checkpoint-*/replica-0002.json"):
                try:
                    return [tensors(manifest.with_name(f"replica-000{rank}.outer.safetensors")) for rank in range(3)]
                except FileNotFoundError:  # not whole yet, or deleted
                    continue
            return None

        with Daemons(2, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.long_job(),
                          *flags(*RECIPES["streaming"], "workers.min=2", "workers.max=3", "learning_rate.base=0.005",
                                 f"checkpoint.folder={self.folder}", "checkpoint.every_steps=200"))
            wait_for(lambda: list(self.folder.glob("*/checkpoint-*/replica-0001.json")), "a checkpoint", 120)
            cluster.start_worker()
            first, second, joined = wait_for(states, "a checkpoint of three workers", 120)
            self.assertTrue(any(first["momentum.fc1.weight"]))
            self.assertEqual(first, second)
            self.assertEqual(first, joined)
            cluster.ggctl("cancel", "long")


if __name__ == "__main__":
    unittest.main()
