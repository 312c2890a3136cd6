# SPDX-License-Identifier: Apache-2.0
"""Every method that the binary knows, as real processes: it learns, with a worker that is killed on the way too."""
import json
import os
import signal
import subprocess
import unittest

from gg_cluster import BIN, LOCK_STEP, ClusterTest, CTest

# What a method needs for a job of a few steps to learn as the others do. With its own period cocod learns or does not, by the order in which
# messages come (worker/exchange/algorithms/README.md#cocod).
SETTINGS = {"cocod": ["exchange.period=2"], "gosgd": ["exchange.push_probability=0.5"], "none": ["exchange.final_average=false"]}
SETTINGS["hybrid"] = ["exchange.group_size=1"]  # one group of three cannot lose a worker; test_hybrid.py splits layers


def methods():
    done = subprocess.run([str(BIN / "ggctl"), "explain", "spec.exchange.algorithm", "-o", "json"], capture_output=True, text=True, check=True)
    return json.loads(done.stdout)["items"][0]["values"]


@CTest(label="data", timeout=1500)
class Methods(ClusterTest):
    def killed_methods(self):
        """One of each kind; the simulation loses workers under every method."""
        return "allreduce", "gosgd", "reduce-scatter"

    def arguments(self, method):
        pairs = [f"exchange.algorithm={method}", *SETTINGS.get(method, [])]
        return [argument for pair in pairs for argument in ("--set", pair)]

    def test_every_method_learns(self):
        self.assertGreater(len(methods()), 10)
        for method in methods():
            with self.subTest(method=method):
                result = self.result("-f", self.job(samples=2048, epochs=3), "--workers", 3, *self.arguments(method), *LOCK_STEP)
                self.assertEqual(result["state"], "Succeeded")
                self.assertEqual(result["skipped_exchanges"], 0)
                self.assertLess(result["train_loss"][-1], 0.8 * result["train_loss"][0])
                sends = method != "none"
                self.assertEqual(result["messages_per_step"] > 0, sends)
                self.assertEqual(result["sent_bytes_per_step"] > 0, sends)

    def test_two_of_three_finish_whatever_the_method(self):
        for method in self.killed_methods():
            with self.subTest(method=method):
                run = self.start("local", "run", "-f", self.job(samples=24000, epochs=4), "--workers", 3, "-o", "json",
                                 *self.arguments(method))
                victim = run.wait_until_training(3)[1]
                os.kill(victim, signal.SIGKILL)
                self.assertEqual(run.finish(300), 0, run.stderr())
                self.assertIn(f"(pid {victim}) was killed by signal 9 (Killed): the others continue", run.stderr())
                result = run.json()
                self.assertEqual(len(result["replica_accuracy"]), 2, result)
                self.assertLess(result["train_loss"][-1], 0.8 * result["train_loss"][0])


class FreshPartners(ClusterTest):
    def test_the_first_view_takes_the_codec_of_later_ones(self):
        def sent(*settings):
            pairs = ["exchange.payload=weights-momentum", "exchange.encoding=int8", "exchange.overlap=layerwise", *settings]
            arguments = [argument for pair in pairs for argument in ("--set", pair)]
            return self.result("-f", self.job(samples=1024, epochs=2), "--workers", 2, *arguments, *LOCK_STEP)["sent_bytes_per_step"]

        # Each checkpoint begins with a rendezvous. A view chooses the widths of the weights anew.
        with_views = sent(f"checkpoint.folder={self.folder / 'saves'}", "checkpoint.every_epochs=1")
        self.assertAlmostEqual(with_views / sent(), 1, delta=0.02)

    def test_the_result_names_the_defaults_that_ran(self):
        result = self.result("-f", self.job(samples=512, epochs=1), "--workers", 8, "--set", "exchange.tune=auto", *LOCK_STEP)
        self.assertEqual((result["payload"], result["tuning"]["encoding"]), ("weights-momentum", "int8"))


@CTest(label="data", timeout=1500)
class AllKilled(Methods):
    def killed_methods(self):
        return methods()


if __name__ == "__main__":
    unittest.main()
