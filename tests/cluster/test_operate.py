# SPDX-License-Identifier: Apache-2.0
"""From `ggctl init` to what is left of a job, as its user goes: contexts, waiting, numbers, checkpoints, the bundle."""
import csv
import io
import json
import os
import signal
import struct
import subprocess
import tarfile
import unittest

from gg_cluster import BIN, PATIENCE, ClusterTest
from gg_daemons import Daemons, wait_for


def checksum(data):
    """The masked CRC-32C of TensorFlow's records, bit by bit."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF


def fields(message):
    """(number, value) of a protobuf message; numbers of fixed size as bytes."""
    def varint(at):
        value = shift = 0
        while True:
            value |= (message[at] & 0x7F) << shift
            shift, at = shift + 7, at + 1
            if message[at - 1] < 0x80:
                return value, at
    at = 0
    while at < len(message):
        key, at = varint(at)
        if key & 7 == 0:
            value, at = varint(at)
        else:
            size, at = varint(at) if key & 7 == 2 else ({1: 8, 5: 4}[key & 7], at)
            value, at = message[at:at + size], at + size
        yield key >> 3, value


def scalars_of(events):
    """tag -> [(step, value)] of an event file, every checksum checked."""
    found, at = {}, 0
    while at < len(events):
        length, length_sum = struct.unpack_from("<QI", events, at)
        record = events[at + 12:at + 12 + length]
        assert length_sum == checksum(events[at:at + 8])
        assert struct.unpack_from("<I", events, at + 12 + length)[0] == checksum(record)
        at += 16 + length
        event = dict(fields(record))
        for _, value in fields(event.get(5, b"")):
            scalar = dict(fields(value))
            found.setdefault(scalar[1].decode(), []).append((event[2], struct.unpack("<f", scalar[2])[0]))
    return found


class Operate(ClusterTest):
    def ggctl(self, *arguments, code=0):
        """As a user calls it, who has named the cluster once."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("GGCTL_")}
        environment["GGCTL_CONFIG"] = str(self.folder / "ggctl.yaml")
        result = subprocess.run([str(BIN.resolve() / "ggctl"), *map(str, arguments)], env=environment, cwd=self.folder,
                                capture_output=True, text=True, timeout=120 * PATIENCE, check=False)
        self.assertEqual(result.returncode, code, result.stderr)
        return result.stdout

    def test_from_init_to_the_results(self):
        with Daemons(2) as cluster:
            self.ggctl("config", "set-context", "test", "--server", cluster.grpc)
            self.ggctl("init", "--data", "synthetic", "--model", "mlp", "--workers", 2, "--name", "first")
            job = self.ggctl("submit", "-f", "job.yaml", "-o", "name", "--set", "train.epochs=2", "--set", "data.train_samples=512",
                             "--set", f"checkpoint.folder={self.folder}").strip()
            self.assertEqual(job, "job/first")
            self.ggctl("wait", job, "--for", "epoch>=1", "--timeout", "100s")
            self.ggctl("metrics", job, "--tensorboard", "runs")  # once more below: there is one file all the same
            self.ggctl("wait", job, "--timeout", "100s")
            self.ggctl("wait", job, "--for", "loss<0", code=5)

            rows = list(csv.DictReader(io.StringIO(self.ggctl("metrics", job, "-o", "csv"))))
            self.assertGreaterEqual(len(rows), 1)
            self.ggctl("metrics", job, "--tensorboard", "runs")
            (events,) = (self.folder / "runs" / "first").iterdir()
            loss = scalars_of(events.read_bytes())["train/loss"]
            self.assertEqual([step for step, _ in loss], [int(row["step"]) for row in rows if row["loss"]])
            for (_, stored), row in zip(loss, (row for row in rows if row["loss"])):
                self.assertAlmostEqual(stored, float(row["loss"]), places=5)

            names = self.ggctl("get", "checkpoints", "-o", "name").split()
            self.assertEqual(len(names), 2, names)
            self.ggctl("checkpoint", "export", job, "--out", "w.safetensors")
            self.ggctl("checkpoint", "export", job, "--out", "n.onnx")
            self.assertIn("784", self.ggctl("model", "inspect", "n.onnx"))

            self.ggctl("debug", "bundle", "--out", "bundle.tar.gz")
            with tarfile.open(self.folder / "bundle.tar.gz") as bundle:
                (described,) = [name for name in bundle.getnames() if name.endswith("/job.json")]
                self.assertEqual(json.load(bundle.extractfile(described))["metadata"]["name"], "first")

    def test_a_bundle_that_is_interrupted_leaves_nothing(self):
        temporary = self.folder / "tmp"
        temporary.mkdir()
        with Daemons(0) as cluster:
            cluster.process_of["c"].send_signal(signal.SIGSTOP)  # so that it takes a while
            bundle = self.start("--server", cluster.grpc, "--request-timeout", "1s", "debug", "bundle", "--out", self.folder / "b.tar.gz",
                                env={"TMPDIR": str(temporary)})
            bundle.wait_for(lambda: list(temporary.iterdir()), "a bundle that is begun")
            bundle.process.send_signal(signal.SIGINT)
            self.assertEqual(bundle.finish(20), 130, bundle.stderr())
        self.assertEqual(list(temporary.iterdir()), [])
        self.assertFalse((self.folder / "b.tar.gz").exists())

    def test_a_job_that_was_cancelled_is_restarted_from_its_checkpoint(self):
        with Daemons(1) as cluster:
            self.ggctl("config", "set-context", "test", "--server", cluster.grpc)
            self.ggctl("submit", "-f", self.job("again", samples=16000, epochs=100000), "--set", f"checkpoint.folder={self.folder}")
            wait_for(lambda: self.ggctl("get", "checkpoints", "-o", "name"), "a checkpoint")
            self.ggctl("cancel", "again")
            # It may have been writing the next one.
            wait_for(lambda: "job stopped" in self.ggctl("logs", "again"), "a worker that is done with the job")
            latest = self.ggctl("get", "checkpoints", "-o", "jsonpath={range .items[*]}{.name} {.epoch}{'\\n'}{end}").splitlines()[-1]
            name, epoch = latest.split()

            shown = self.ggctl("restart", "again", "--set", f"train.epochs={int(float(epoch)) + 1}", "--logs")
            self.assertTrue(shown.startswith(f"job/again restarted from {name}, after "), shown)
            self.assertIn("job finished", shown)
            resumed = self.ggctl("get", "job/again", "-o", 'jsonpath={.status.events[?(@.reason=="Resumed")].message}')
            self.assertIn(f"the run resumes from {name}", resumed)
            self.assertEqual(self.ggctl("get", "jobs", "-o", "jsonpath={.items[*].status.state}"), "Cancelled Succeeded\n")
            self.assertIn("job assigned", self.ggctl("logs", "again", "--previous"))


if __name__ == "__main__":
    unittest.main()
