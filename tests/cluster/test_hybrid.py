# SPDX-License-Identifier: Apache-2.0
"""exchange.algorithm hybrid with real daemons: whole models and checkpoints, and the slices of a lost worker."""
import array
import json
import os
import signal
import struct
import unittest

from gg_cluster import BIN, ClusterTest, CTest, processes_with, steps_of


def weights_of(path):
    """All values of a safetensors file of fp32 tensors."""
    data = path.read_bytes()
    return array.array("f", data[8 + struct.unpack("<Q", data[:8])[0]:])


@CTest(label="data", timeout=400)
class Hybrid(ClusterTest):
    def arguments(self, workers, samples, epochs, *settings):
        pairs = ["exchange.algorithm=hybrid", "model.hidden=[255,129]", "learning_rate.base=0.02", *settings]
        return ["-f", self.job(samples=samples, epochs=epochs), "--workers", workers,
                *(word for pair in pairs for word in ("--set", pair))]

    def programs_with_a_slow_worker(self, after):
        """A --bin-dir whose worker-1 holds the job back after so many steps, so that it cannot end too early."""
        folder = self.folder / "bin"
        folder.mkdir()
        (folder / "gg-coordinator").symlink_to(BIN.resolve() / "gg-coordinator")
        slow = f'set -- "$@" --fail-points "step={after}*off->sleep(100)"'
        (folder / "gg-worker").write_text(f'#!/bin/sh\ncase "$*" in *worker-id?worker-1*) {slow};; esac\n'
                                          f'exec "{BIN.resolve() / "gg-worker"}" "$@"\n')
        (folder / "gg-worker").chmod(0o755)
        return folder

    def lose_one(self, workers, how, *settings, after=20):
        """The run, after one worker has got the signal in the middle of its only epoch."""
        samples = 16 * workers * (after + 280)
        run = self.start("local", "run", "-o", "json", "--bin-dir", self.programs_with_a_slow_worker(after),
                         *self.arguments(workers, samples, 1, *settings))
        run.wait_until_training(workers)
        victim, = (pid for pid, command in processes_with(run.token).items() if "--fail-points" in command)
        run.wait_for(lambda: steps_of(victim) >= after, "the first steps")
        os.kill(victim, how)
        return run

    def assert_finishes(self, run, workers):
        self.assertEqual(run.finish(120), 0, run.stderr())
        result = run.json()
        self.assertEqual(len(result["replica_accuracy"]), workers, result)
        self.assertGreater(result["test_accuracy"], 0.8, result)

    def test_a_checkpoint_and_the_model_are_those_of_allreduce(self):
        def resumed_model(name, first, second):
            folder, model = self.folder / name, self.folder / f"{name}.safetensors"
            self.result(*self.arguments(4, 512, 1, first, f"checkpoint.folder={folder}"))
            first_run, = folder.iterdir()
            self.result(*self.arguments(4, 512, 2, second, f"checkpoint.resume_from={first_run}",
                                        f"model.output={model}"))
            return weights_of(model)

        plain = resumed_model("plain", "exchange.algorithm=allreduce", "exchange.algorithm=allreduce")
        resumed = resumed_model("hybrid", "exchange.group_size=2", "exchange.group_size=4")
        self.assertLess(max(abs(a - b) for a, b in zip(plain, resumed, strict=True)), 1e-4)

    def test_another_group_has_the_slices_of_a_killed_worker(self):
        self.assert_finishes(self.lose_one(4, signal.SIGKILL, "exchange.group_size=2"), 3)

    def test_a_worker_that_is_told_to_end_hands_its_slices_over(self):
        self.assert_finishes(self.lose_one(3, signal.SIGTERM), 2)

    def test_one_group_returns_to_its_checkpoint(self):
        # Between two checkpoints: at one, every worker has the whole model.
        run = self.lose_one(3, signal.SIGKILL, f"checkpoint.folder={self.folder}", "checkpoint.every_steps=320",
                            after=340)
        self.assert_finishes(run, 2)
        self.assertIn("the job returns to its newest checkpoint", run.stderr())

    def test_one_group_without_checkpoints_fails_and_says_why(self):
        run = self.lose_one(3, signal.SIGKILL)
        self.assertNotEqual(run.finish(60), 0)
        self.assertIn("slices of the model: set spec.checkpoint.folder", json.dumps(run.json()))


if __name__ == "__main__":
    unittest.main()
