# SPDX-License-Identifier: Apache-2.0
"""Networks of one's own, from ONNX files: trained, written, and refused where a worker has another file."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import unittest

from gg_cluster import BIN, SOURCE, ClusterTest, CTest
from gg_daemons import Daemons

FASHION = SOURCE / "tests/unit/model/onnx/testdata/fashion.onnx"
JOB = """\
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata:
  name: own
spec:
  model: {{file: {file}}}
  data: {data}
  learning_rate: {{base: 0.02, policy: constant}}
  train: {{epochs: {epochs}, batch_size: 32}}
  workers: {{min: 2, max: 2}}
"""
REAL = ("{format: idx, path: /usr/share/datasets/fashion-mnist, mean: 0.286, stddev: 0.353, limit_train: 8192, "
        "limit_test: 2000}")
SYNTHETIC = "{format: synthetic, train_samples: 2048, test_samples: 200}"


class OwnModelTest(ClusterTest):
    def setUp(self):
        super().setUp()
        shutil.copy(FASHION, self.folder / "net.onnx")

    def own_job(self, data=SYNTHETIC, file="net.onnx", epochs=1):
        path = self.folder / "own.yaml"
        path.write_text(JOB.format(file=file, data=data, epochs=epochs))
        return path

    def weights(self, path):
        """The tensors of a safetensors or ONNX file by name, as ggctl shows them."""
        shown = self.start("model", "inspect", path, "-o", "json")
        self.assertEqual(shown.finish(60), 0, shown.stderr())
        return {tensor["name"]: tensor["shape"] for tensor in shown.json()["tensors"]}


@CTest(label="data", timeout=600)
class OnFashionMnist(OwnModelTest):
    def test_two_workers_train_it_and_the_result_is_a_file_that_trains_on(self):
        trained = self.folder / "trained.safetensors"
        result = self.result("-f", self.own_job(REAL), "--set", f"model.output={trained}", "--set", "train.epochs=2")
        self.assertEqual(result["model"], "net.onnx")
        self.assertGreater(result["test_accuracy"], 0.7)
        self.assertLess(result["train_loss"][1], result["train_loss"][0])
        names = self.weights(trained)
        self.assertEqual(names["features.0.weight"], [6, 1, 5, 5])
        self.assertEqual(names["features.1.running_var"], [6])
        self.assertEqual(names["classifier.bias"], [10])

        export = self.start("model", "export", self.folder / "net.onnx", "--weights", trained, "-o", self.folder / "next.onnx")
        self.assertEqual(export.finish(60), 0, export.stderr())
        # With steps that change next to nothing it scores as it did when it was written.
        again = self.result("-f", self.own_job(REAL, file="next.onnx"), "--set", "train.max_steps=1", "--set",
                            "learning_rate.base=1e-9")
        self.assertAlmostEqual(again["test_accuracy"], result["test_accuracy"], delta=0.02)
        fresh = self.result("-f", self.own_job(REAL, file="next.onnx"), "--set", "train.max_steps=1", "--set",
                            "learning_rate.base=1e-9", "--set", "model.initial=random")
        self.assertLess(fresh["test_accuracy"], 0.4)

    def test_bf16_comes_close(self):
        job = self.own_job(REAL)
        if "avx512_bf16" not in pathlib.Path("/proc/cpuinfo").read_text():
            run = self.start("local", "run", "-f", job, "--set", "train.precision=bf16")
            self.assertEqual(run.finish(30), 2, run.stderr())
            self.assertIn("lacks AVX-512 BF16", run.stderr())
            return
        accuracy = [self.result("-f", job, "--set", f"train.precision={precision}")["test_accuracy"]
                    for precision in ("fp32", "bf16")]
        self.assertGreater(min(accuracy), 0.6)
        self.assertAlmostEqual(accuracy[0], accuracy[1], delta=0.05)

    def test_images_that_only_the_workers_see_are_refused_by_them(self):
        colour = self.folder / "colour.onnx"
        export = self.start("model", "export", "zoo:cifarnet", "-o", colour)
        self.assertEqual(export.finish(60), 0, export.stderr())
        run = self.start("local", "run", "-f", self.own_job(REAL, file="colour.onnx"))
        self.assertEqual(run.finish(30), 2, run.stderr())
        self.assertIn("takes samples of 3x32x32, the data are 1x28x28", run.stderr())


class Refusals(OwnModelTest):
    # Each process has its own file there.
    HERE = "/proc/self/cwd/net.onnx"

    def outcome(self, daemons, folder):
        done = subprocess.run([str(BIN.resolve() / "ggctl"), "--server", daemons.grpc, "submit", "-f", str(self.own_job(file=self.HERE)),
                               "--wait", "-o", "json"], cwd=folder, env=daemons.environment, capture_output=True, text=True,
                              timeout=120)
        return done.returncode, json.loads(done.stdout)["status"]["reason"], done.stderr

    def other_folder(self):
        """With another network under the same name, all of whose layers have the same shapes."""
        other = self.folder / "other"
        other.mkdir()
        weights = self.folder / "weights.safetensors"
        result = self.start("local", "run", "-f", self.own_job(), "--workers", 1, "--set", f"model.output={weights}")
        self.assertEqual(result.finish(60), 0, result.stderr())
        export = self.start("model", "export", self.folder / "net.onnx", "--weights", weights, "-o", other / "net.onnx")
        self.assertEqual(export.finish(60), 0, export.stderr())
        return other

    def test_a_worker_with_another_file_is_named_with_both_checksums(self):
        other, empty = self.other_folder(), self.folder / "empty"
        empty.mkdir()
        with Daemons(2, folders=[self.folder, other]) as daemons:
            # Where ggctl sees the file, the job holds its checksum, and the worker with another one refuses.
            code, reason, _ = self.outcome(daemons, self.folder)
            self.assertEqual(code, 8, reason)
            self.assertRegex(reason, r"w1\b")
            self.assertRegex(reason, r"has checksum [0-9a-f]{16}, the job was submitted for one with checksum [0-9a-f]{16}")
            # Where it does not, the workers' are compared.
            code, reason, stderr = self.outcome(daemons, empty)
            self.assertIn("every worker needs the file at this path", stderr)
            self.assertNotEqual(code, 0)
            self.assertRegex(reason, r"the model file's checksum of worker w1 .* is [0-9a-f]{16}, but 1 of 2 workers have [0-9a-f]{16}")

    def test_a_worker_without_the_file_is_named(self):
        empty = self.folder / "empty"
        empty.mkdir()
        with Daemons(2, folders=[self.folder, empty]) as daemons:
            code, reason, _ = self.outcome(daemons, self.folder)
            self.assertEqual(code, 8, reason)
            self.assertRegex(reason, r"w1\b")
            self.assertIn("every worker needs the file of spec.model.file at this path", reason)

    def test_a_model_that_nobody_can_write_is_a_failure(self):
        output = self.folder / "trained.safetensors"
        output.write_text("of the run before")
        full = ("--fail-points", "file.write=return(resource_exhausted)")
        with Daemons(2, worker_flags=[full, full]) as daemons:
            done = daemons.ggctl("submit", "-f", self.own_job(), "--set", f"model.output={output}", "--wait", check=False)
            self.assertEqual(done.returncode, 8, done.stderr)
            self.assertIn(f"job/own failed: the trained model was not written to {output}", done.stderr)
            self.assertNotRegex(done.stdout, r"(?m)^model ")
            self.assertEqual(daemons.ggctl("wait", "own", check=False).returncode, 8)
        self.assertEqual(output.read_text(), "of the run before")

    def test_mistakes_end_before_anything_starts(self):
        (self.folder / "text.onnx").write_text("no network")
        shutil.copy(FASHION.parent / "unread.onnx", self.folder)
        for file, data, words in (("none.onnx", SYNTHETIC, "cannot be opened"), ("text.onnx", SYNTHETIC, "is not an ONNX model"),
                                  ("unread.onnx", SYNTHETIC, '"determinant" (Det)'),
                                  ("net.onnx", "{format: synthetic, shape: [3, 28, 28]}", "takes samples of 1x28x28"),
                                  ("net.onnx", "{format: synthetic, classes: 7}", "the data have 7 classes")):
            with self.subTest(file=file, words=words):
                run = self.start("local", "run", "-f", self.own_job(data, file))
                self.assertEqual(run.finish(20), 2, run.stderr())
                self.assertIn("own.yaml:6:17: error: spec.model.file: ", run.stderr())
                self.assertIn(words, run.stderr())

    def test_a_killed_worker_leaves_no_model_behind(self):
        output = self.folder / "trained.onnx"
        run = self.start("local", "run", "-f", self.own_job(epochs=100000), "--set", f"model.output={output}",
                         "--set", "workers.lost=fail")
        pids = run.wait_until_training(2)
        os.kill(pids[1], signal.SIGKILL)
        self.assertEqual(run.finish(10), 8, run.stderr())
        self.assertIn("worker-1", run.stderr())
        self.assertEqual(sorted(path.name for path in self.folder.iterdir()), ["net.onnx", "own.yaml"])


if __name__ == "__main__":
    unittest.main()
