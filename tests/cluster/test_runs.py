# SPDX-License-Identifier: Apache-2.0
"""Jobs that go well: any number of workers, every payload and overlap, several clusters at once."""
import contextlib
import gzip
import json
import os
import struct
import subprocess
import sys
import unittest

from gg_cluster import LOCK_STEP, SLOW, SOURCE, ClusterTest, CTest

KEYS = {"state", "workers", "steps", "epochs", "test_accuracy", "replica_accuracy", "train_loss", "samples_per_second",
        "sent_bytes_per_step", "messages_per_step", "comm_wait_ratio", "consensus_distance", "skipped_exchanges",
        "exchange_wait_seconds", "ring_wait_seconds", "ring_wait_ratio", "ring_sent_bytes_per_step", "ring_messages_per_step"}


def command(words, code=0):
    """What one of the project's scripts says; it must end with that code."""
    done = subprocess.run([sys.executable, *map(str, words)], text=True, timeout=60, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT)
    assert done.returncode == code, f"{words}: {done.returncode}\n{done.stdout}"
    return done.stdout


def pinned_threads(pid, usable):
    """Thread -> CPUs, of those threads of a process that may not run on all that are usable."""
    pinned = {}
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(ProcessLookupError):  # it has ended
            cpus = frozenset(os.sched_getaffinity(int(thread)))
            if cpus != usable:
                pinned[int(thread)] = cpus
    return pinned


@CTest(label="cluster-rest", timeout=400)
class Runs(ClusterTest):
    def test_any_number_of_workers_finishes(self):
        for workers in (1, 2, 3, 5) if SLOW else (1, 2, 3, 5, 8, 16):
            with self.subTest(workers=workers):
                result = self.result("-f", self.job(samples=1024, epochs=2), "--workers", workers, *LOCK_STEP)
                self.assertLessEqual(KEYS, set(result))
                self.assertEqual(result["state"], "Succeeded")
                self.assertEqual(result["workers"], workers)
                self.assertEqual(len(result["replica_accuracy"]), workers)
                self.assertEqual(len(result["train_loss"]), 2)
                self.assertEqual(result["steps"], 2 * -(-(-(-1024 // workers)) // 16))
                self.assertEqual(result["skipped_exchanges"], 0)
                self.assertGreater(result["samples_per_second"], 0)

    def test_every_payload_and_overlap_learns(self):
        for payload in ("gradients", "weights", "weights-momentum"):
            for overlap in ("none", "layerwise", "step"):
                with self.subTest(payload=payload, overlap=overlap):
                    result = self.result("-f", self.job(samples=2048, epochs=3), "--workers", 3,
                                         "--set", f"exchange.payload={payload}", "--set", f"exchange.overlap={overlap}")
                    self.assertLess(result["train_loss"][-1], 0.7 * result["train_loss"][0])

    def test_two_workers_compute_on_cpus_of_their_own(self):
        usable = os.sched_getaffinity(0)
        run = self.start("local", "run", "-f", self.long_job(), "--workers", 2)
        pids = run.wait_until_training(2)
        teams = [pinned_threads(pid, usable) for pid in pids]
        if not any(teams):
            self.skipTest(f"nothing is pinned here: {len(usable)} CPUs, or a quota below them")
        for pid, team in zip(pids, teams):
            self.assertEqual(len(set(team.values())), 1, team)
            # Those of gRPC, the transport and the metrics run anywhere.
            self.assertGreater(len(os.listdir(f"/proc/{pid}/task")) - len(team), 10)
        first, second = (next(iter(team.values())) for team in teams)
        self.assertFalse(first & second)

    def test_hypercube_on_four(self):
        result = self.result("-f", self.job(), "--workers", 4, "--set", "exchange.schedule=hypercube")
        self.assertEqual(result["state"], "Succeeded")

    def test_messages_and_bytes_do_not_grow_with_workers(self):
        costs = {}
        for workers in (2, 4) if SLOW else (2, 4, 8, 16):
            result = self.result("-f", self.job(samples=2048), "--workers", workers, *LOCK_STEP)
            costs[workers] = (result["messages_per_step"], result["sent_bytes_per_step"])
        self.assertEqual(len(set(costs.values())), 1, costs)

    def test_compare_runs_two_methods_on_the_same_data(self):
        run = self.start("compare", "-f", self.job(samples=1024, epochs=3), "--workers", 2, *LOCK_STEP,
                         "--algorithms", "gossip-grad,allreduce:overlap=none", "--target", "0.2", "-o", "json")
        self.assertEqual(run.finish(120), 0, run.stderr())
        document = run.json()
        self.assertEqual([row["label"] for row in document["results"]], ["gossip-grad", "allreduce:overlap=none"])
        for row in document["results"]:
            self.assertLessEqual(KEYS, set(row))
            curve = row["curve"]
            self.assertEqual([point["epoch"] for point in curve], [1, 2, 3])
            self.assertEqual(curve[-1]["step"], row["steps"])
            self.assertEqual([point["train_loss"] for point in curve], row["train_loss"])
            self.assertEqual([point["test_accuracy"] for point in curve], row["test_accuracy_by_epoch"])
            for earlier, later in zip(curve, curve[1:]):
                self.assertLess(earlier["seconds"], later["seconds"])
                self.assertLess(earlier["sent_bytes"], later["sent_bytes"])
            self.assertLessEqual(curve[-1]["sent_bytes"], row["sent_bytes_per_step"] * row["steps"] * (1 + 1e-9))
            self.assertLessEqual(curve[-1]["ring_sent_bytes"], row["ring_sent_bytes_per_step"] * row["steps"] * (1 + 1e-9))
            self.assertEqual(row["ring_messages_per_step"], 1)
            self.assertAlmostEqual(row["exchange_wait_seconds"] + row["ring_wait_seconds"], row["phase_seconds"]["comm_wait"])
        self.assertEqual(document["summary"][0]["epochs_to_target"]["count"], 1)

    def test_a_frozen_layer_stays_bit_for_bit_under_averages_and_lossy_encodings(self):
        def first_layer(workers, *sets):
            model = self.folder / "frozen.safetensors"
            sets += (f"model.output={model}", "optimizer.rate_factors.fc1.*=0")
            self.result("-f", self.job(), "--workers", workers, *(word for one in sets for word in ("--set", one)))
            stored = model.read_bytes()
            size = int.from_bytes(stored[:8], "little")
            begin, end = json.loads(stored[8:8 + size])["fc1.weight"]["data_offsets"]
            return stored[8 + size + begin:8 + size + end]

        self.assertTrue(first_layer(3, "exchange.algorithm=easgd", "exchange.encoding=bf16") == first_layer(1))

    def test_own_images_become_a_comparison(self):
        """The way of docs/own-data.md, with less of everything."""
        images, page = self.folder / "shapes", self.folder / "shapes.html"
        command([SOURCE / "examples/draw-shapes", images, "--train", 40, "--test", 10])
        run = self.start("compare", "-f", SOURCE / "examples/own-images.yaml", "--set", f"data.path={images}",
                         "--set", "train.epochs=1", "--workers", 2, "--algorithms", "gossip-grad,allreduce",
                         "-o", "html", "--out", page)
        self.assertEqual(run.finish(120), 0, run.stderr())
        self.assertIn("data-chart=", page.read_text())

    def test_images_that_cannot_be_packed_are_named(self):
        images, packed = self.folder / "images", self.folder / "idx"
        command([SOURCE / "examples/draw-shapes", images, "--train", 2, "--test", 1])
        picture = images / "train/ring/0001.png"
        sound = picture.read_bytes()
        for content, words in ((sound[:-30], "is damaged"), (sound[:60] + b"\0" + sound[61:], "is damaged"),
                               (b"GIF89a", "neither PNG"), (b"P5 3 3 255\n" + bytes(9), "3x3"),
                               (b"P5 3 3 255\n" + bytes(8), "is damaged"), (b"P5 3", "is damaged")):
            picture.write_bytes(content)
            said = command([SOURCE / "scripts/images-to-idx", images, packed], code=1)
            self.assertIn(str(picture), said)
            self.assertIn(words, said)
            self.assertFalse(packed.exists())

    def test_grey_and_coloured_images_are_read(self):
        images, packed = self.folder / "images", self.folder / "idx"
        for name, content in (("a", b"P5 2 1 255\n\x00\xff"), ("b", b"P6 2 1 255\n" + bytes((255, 0, 0, 0, 0, 255)))):
            for split in ("train", "test"):
                (images / split / name).mkdir(parents=True)
                (images / split / name / "0.ppm").write_bytes(content)
        command([SOURCE / "scripts/images-to-idx", images, packed])
        pixels = gzip.decompress((packed / "train-images-idx3-ubyte.gz").read_bytes())
        self.assertEqual(pixels, struct.pack(">IIII", 0x803, 2, 1, 2) + bytes((0, 255, 76, 29)))
        self.assertEqual(gzip.decompress((packed / "t10k-labels-idx1-ubyte.gz").read_bytes())[8:], bytes((0, 1)))

    def test_averages_tell_the_consensus_and_easgd_is_its_centre(self):
        run = self.start("compare", "-f", self.job(samples=1024, epochs=3), "--workers", 2, "--algorithms",
                         "periodic-average:period=3,local-sgd:period=3,cocod,easgd:asynchronous=false", "-o", "json")
        self.assertEqual(run.finish(120), 0, run.stderr())
        for row in run.json()["results"]:
            for point in row["curve"]:
                self.assertIsNotNone(point["consensus_distance"], row["label"])
                self.assertGreater(point["consensus_distance"], 0, row["label"])
        self.assertEqual(row["algorithm"], "easgd")
        self.assertEqual(row["steps"] % 4, 0)  # the centre does not move after the last step
        self.assertEqual(row["test_accuracy_by_epoch"][-1], row["test_accuracy"])

    def test_two_clusters_on_one_host(self):
        first = self.start("local", "run", "-f", self.job("one", 4096, 4), "--workers", 2, "-o", "json")
        second = self.start("local", "run", "-f", self.job("two", 4096, 4), "--workers", 2, "-o", "json")
        self.assertEqual(second.finish(120), 0, second.stderr())
        self.assertEqual(first.finish(120), 0, first.stderr())


if __name__ == "__main__":
    unittest.main()
