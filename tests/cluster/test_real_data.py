# SPDX-License-Identifier: Apache-2.0
"""Image folders, WebDataset shards and NumPy arrays through real daemons."""

import functools
import http.server
import json
import random
import signal
import struct
import subprocess
import sys
import threading
import unittest
import zlib

from gg_cluster import BIN, PATIENCE, SOURCE, ClusterTest, CTest, metrics_of, steps_of
from gg_daemons import Daemons, wait_for

sys.path.append(str(SOURCE / "tests" / "chaos"))
import ledger
import logs

CLASSES = ("blue", "green", "red", "white")
COLOURS = ((40, 40, 200), (40, 200, 40), (200, 40, 40), (200, 200, 200))


def png(colour, rng, padding):
    """A noisy colour in one of several sizes. A private chunk of about `padding` bytes makes the file longer."""

    def chunk(kind, body):
        return struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))

    width, height = rng.randint(16, 24), rng.randint(16, 24)
    shade = bytes(value + rng.randint(-35, 35) for value in colour)
    rows = b"".join(b"\0" + shade * width for _ in range(height))
    return (
        b"\x89PNG\r\n\x1a\n"
        + chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0))
        + chunk(b"paDd", bytes(rng.randint(0, 2 * padding)))
        + chunk(b"IDAT", zlib.compress(rows))
        + chunk(b"IEND", b"")
    )


def npy(shape, values):
    header = f"{{'descr': '<f4', 'fortran_order': False, 'shape': {shape}, }}".ljust(117).encode() + b"\n"
    return b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header + struct.pack(f"<{len(values)}f", *values)


class DataTest(ClusterTest):
    def images(self, per_class=60, padding=500):
        rng, root = random.Random(1), self.folder / "images"
        for split, count in (("train", per_class), ("val", 10)):
            for name, colour in zip(CLASSES, COLOURS, strict=True):
                (root / split / name).mkdir(parents=True)
                for i in range(count):
                    (root / split / name / f"{i}.png").write_bytes(png(colour, rng, padding))
        return root

    def job_for(self, path, model="lenet-bn", epochs=4, **data):
        data = {
            "format": "auto",
            "path": str(path),
            "transform": {"random_resized_crop": 16, "flip": "horizontal"},
            **data,
        }
        file = self.folder / "job.yaml"
        file.write_text(
            json.dumps(
                {
                    "apiVersion": "gossipgrad.dev/v1",
                    "kind": "TrainingJob",
                    "metadata": {"name": "real"},
                    "spec": {
                        "model": {"name": model},
                        "data": data,
                        "learning_rate": {"base": 0.01},
                        "train": {"epochs": epochs, "batch_size": 8, "deterministic": True},
                    },
                }
            )
        )
        return file

    def ggctl(self, *arguments):
        done = subprocess.run(
            [BIN / "ggctl", *map(str, arguments)], capture_output=True, text=True, timeout=60 * PATIENCE
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout


class Formats(DataTest):
    def test_class_folders_train_with_batch_norm_and_name_their_classes(self):
        # Without the shuffle each of the four workers would hold one class.
        model = self.folder / "trained.safetensors"
        job = self.job_for(self.images(), exchange="none")
        result = self.result("-f", job, "--workers", 4, "--set", f"model.output={model}")
        self.assertGreater(result["test_accuracy"], 0.9)
        self.assertEqual(result["test_top5_accuracy"], 1)
        self.assertEqual(result["class_names"], list(CLASSES))
        stored = model.read_bytes()
        header = json.loads(stored[8 : 8 + struct.unpack("<Q", stored[:8])[0]])
        self.assertEqual(json.loads(header["__metadata__"]["class_names"]), list(CLASSES))

    def test_neither_budget_nor_threads_change_the_model(self):
        job = self.job_for(self.images(padding=40000), epochs=2)
        whole = self.result("-f", job, "--workers", 2)
        streamed = self.result("-f", job, "--workers", 2, "--set", "data.memory_mib=1", "--set", "data.threads=3")
        self.assertEqual(streamed["model_checksum"], whole["model_checksum"])

    def test_the_job_that_init_writes_learns(self):
        job = self.folder / "init.yaml"
        self.ggctl("init", "--data", self.images(), "--out", job)
        self.assertGreater(self.result("-f", job, "--workers", 2)["test_accuracy"], 0.9)

    def test_converted_shards_train_over_http_and_move_once_per_epoch(self):
        shards = self.folder / "shards"
        self.ggctl("data", "convert", self.images(), shards, "--samples-per-shard", 80)

        class Quiet(http.server.SimpleHTTPRequestHandler):
            def log_message(self, *_):
                pass

        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Quiet, directory=shards)) as server:
            server.handle_error = lambda *_: None  # workers hang up on a server that ignores their range
            threading.Thread(target=server.serve_forever, daemon=True).start()
            self.addCleanup(server.shutdown)
            url = f"http://127.0.0.1:{server.server_address[1]}"
            job = self.job_for(
                url + "/train-{000000..000002}.tar", test_path=url + "/test-000000.tar", exchange="epoch"
            )
            result = self.result(
                "-f", job, "--workers", 2, env={"GOSSIPGRAD_CACHE_DIR": str(self.folder / "cache"), "no_proxy": "*"}
            )
        self.assertGreater(result["test_accuracy"], 0.9)
        self.assertEqual(result["class_names"], list(CLASSES))

    def test_regression_on_float_arrays(self):
        rng = random.Random(1)
        rows = [[rng.gauss(0, 1) for _ in range(3)] for _ in range(600)]
        (self.folder / "arrays").mkdir()
        (self.folder / "arrays/x.npy").write_bytes(npy((600, 3), [value for row in rows for value in row]))
        (self.folder / "arrays/y.npy").write_bytes(npy((600,), [a - 2 * b + 0.5 for a, b, _ in rows]))
        job = self.job_for(self.folder / "arrays", model="mlp", transform={})
        result = self.result(
            "-f", job, "--workers", 2, "--set", "model.loss=mean-squared-error", "--set", "model.hidden=[16]"
        )
        self.assertLess(result["test_loss"], 0.1)  # the targets' variance is 5


@CTest(label="cluster-rest", timeout=400)
class OnDaemons(DataTest):
    def submit(self, cluster, job, workers):
        cluster.ggctl("submit", "-f", job, "--set", f"workers.min={workers}", "--set", f"workers.max={workers}")

    def status(self, cluster):
        return json.loads(cluster.ggctl("describe", "job", "real", "-o", "json").stdout)["status"]

    def end(self, cluster):
        wait_for(lambda: self.status(cluster)["state"] in ("Succeeded", "Failed"), "the end of the job", 120, every=0.2)
        return self.status(cluster)

    def test_a_bad_record_fails_the_job_or_is_skipped_and_reported(self):
        root = self.images()
        broken = root / "train/red/7.png"
        broken.write_bytes(broken.read_bytes()[:-30])
        with Daemons(2) as cluster:
            self.submit(cluster, self.job_for(root), 2)
            status = self.end(cluster)
            self.assertEqual(status["state"], "Failed")
            self.assertIn(str(broken), status["reason"])
            self.submit(cluster, self.job_for(root, epochs=100000, bad_records="skip"), 2)
            event = wait_for(
                lambda: [e for e in self.status(cluster)["events"] if e["reason"] == "BadRecord"], "the event"
            )[0]
            self.assertIn(str(broken), event["message"])
            counts = [
                metrics_of(cluster.process_of[name].pid)["gossipgrad_data_bad_records_total"] for name in ("w0", "w1")
            ]
            self.assertEqual(max(counts), 1)

    def test_a_shard_takes_its_share_of_the_set_and_no_more_than_the_budget(self):
        root = self.images(padding=40000)
        size = sum(file.stat().st_size for file in root.glob("train/*/*"))
        for workers, budget_mib, least, most in (
            (2, 100, 0.4 * size, 0.65 * size),
            (4, 100, 0.2 * size, 0.35 * size),
            (2, 1, 0.9 * 2**20, 2**20),
        ):
            with self.subTest(workers=workers, budget_mib=budget_mib), Daemons(workers) as cluster:
                self.submit(cluster, self.job_for(root, model="mlp", epochs=100000, memory_mib=budget_mib), workers)
                pid = cluster.process_of["w0"].pid
                wait_for(lambda pid=pid: steps_of(pid) > 100, "several epochs")
                metrics = metrics_of(pid)
                self.assertTrue(
                    least <= metrics["gossipgrad_data_memory_bytes"] <= most, metrics["gossipgrad_data_memory_bytes"]
                )
                self.assertEqual(metrics["gossipgrad_data_source_bytes_total"] > 0.65 * size, budget_mib == 1)

    def test_kills_and_joins_during_trades_lose_no_sample(self):
        root, epochs, debug = self.images(per_class=500, padding=3000), 40, ("--log-level", "debug")
        for exchange in ("ring", "epoch"):
            with self.subTest(exchange), Daemons(3, worker_flags=[debug] * 3) as cluster:
                self.submit(cluster, self.job_for(root, epochs=epochs, exchange=exchange, memory_mib=1), 3)
                watched = "w0"
                for victim in ("w1", "w2"):
                    pid = cluster.process_of[watched].pid
                    wait_for(lambda pid=pid: steps_of(pid) > 200, f"steps of {watched}")
                    cluster.process_of[victim].send_signal(signal.SIGKILL)
                    watched = cluster.start_worker(*debug)
                self.assertEqual(self.end(cluster)["state"], "Succeeded")
                records = {name: logs.records(cluster.log_of(name)) for name in cluster.process_of if name != "c"}
            found = ledger.Ledger(records, ledger.Job(samples=2000, epochs=epochs, batch=8, ring=True))
            self.assertEqual(found.problems, [])
            # A victim can die between an epoch's last trade and the log line that lists its reads. It is among the
            # ledger's problems if the others close an epoch before that trade.
            self.assertEqual([(epoch, cause) for epoch, cause, _ in found.unread if cause != ledger.UNTOLD], [])
            self.assertEqual(found.totals[ledger.ONCE] + found.totals.get(ledger.UNTOLD, 0), 2000 * epochs)


if __name__ == "__main__":
    unittest.main()
