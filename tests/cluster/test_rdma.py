# SPDX-License-Identifier: Apache-2.0
"""Jobs over RDMA, on a real device; tests/rdma/vm has one."""
import json
import os
import pathlib
import re
import time
import unittest

from gg_cluster import SOURCE, ClusterTest, CTest, http_port_of
from gg_daemons import Daemons, Page, wait_for

DEVICES = pathlib.Path("/sys/class/infiniband")
LENET = SOURCE / "examples" / "fashion-lenet.yaml"
# Products of matrices are 300 times slower in the emulated machine.
FEW_STEPS = ("--set", "train.batch_size=2", "--set", "train.max_steps=4", "--set", "train.deterministic=true", "--set", "data.limit_train=32",
             "--set", "data.limit_test=4", "--set", "workers.start_timeout_seconds=300", "--set", "exchange.overlap=none")
GOSSIP, ALL = "gossipgrad_gossip_bytes_total", "gossipgrad_transport_bytes_total"
ANY, OFF = ("--rdma", "*"), ("--rdma", "off")



def sent(page, name):
    """By transport; the last values of a job outlive it."""
    return {way: page.total(name, direction="sent", transport=way) if page.has(name, direction="sent", transport=way) else 0
            for way in ("verbs", "grpc")}


@unittest.skipUnless("GG_VM_ADDR" in os.environ or (DEVICES.is_dir() and any(DEVICES.iterdir())), "this machine has no RDMA device")
@CTest(label="verbs", timeout=1300)
class OverRdma(ClusterTest):
    def submit(self, daemons, *flags, code=0):
        """A small job on all workers, to its end; its status."""
        count = len(daemons.workers)
        done = daemons.ggctl("submit", "-f", self.job(samples=80 * count), "--set", f"workers.min={count}", "--set", f"workers.max={count}",
                             "--set", "workers.start_timeout_seconds=300", "--watch", *flags, seconds=300, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return json.loads(daemons.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]

    def last_pages(self, run, seconds):
        """Of each worker of a `local run`, read from the first step until it ends."""
        run.wait_for(lambda: "Running" in run.stderr(), "training", seconds)
        pages, deadline = {}, time.monotonic() + seconds
        while run.process.poll() is None and time.monotonic() < deadline:
            for pid in run.children("gg-worker"):
                try:
                    pages[pid] = Page(http_port_of(pid))
                except (OSError, ValueError, AssertionError):  # it has ended meanwhile
                    continue
            time.sleep(0.2)
        return list(pages.values())

    def test_lenet_has_the_same_bits_as_over_grpc_and_sends_nothing_that_way(self):
        for workers in (2, 4):
            with self.subTest(workers=workers):
                results = []
                for transport, other in (("verbs", "grpc"), ("grpc", "verbs")):
                    run = self.start("local", "run", "-f", LENET, "--workers", workers, *FEW_STEPS, "-o", "json",
                                     "--set", f"workers.transport={'rdma' if transport == 'verbs' else transport}")
                    pages = self.last_pages(run, 400)
                    self.assertEqual(run.finish(10), 0, run.stderr())
                    results.append(run.json())
                    self.assertEqual(len(pages), workers)
                    for page in pages:
                        for name in (GOSSIP, ALL):
                            self.assertGreater(sent(page, name)[transport], 0, page.text)
                            self.assertEqual(sent(page, name)[other], 0, page.text)
                self.assertEqual([result["skipped_exchanges"] for result in results], [0, 0])
                self.assertEqual(results[0]["model_checksum"], results[1]["model_checksum"])

    def test_sign_mean_has_the_same_bits_as_over_grpc(self):
        """Its messages are shorter than the memory that receives them, and LeNet's are too long for one SEND."""
        checksums = []
        for transport in ("rdma", "grpc"):
            run = self.start("local", "run", "-f", LENET, "--workers", 2, *FEW_STEPS[:-2], "-o", "json", "--set", "exchange.algorithm=sign-mean",
                             "--set", "exchange.deadline_seconds=120", "--set", f"workers.transport={transport}")
            self.assertEqual(run.finish(400), 0, run.stderr())
            checksums.append(run.json()["model_checksum"])
        self.assertEqual(*checksums)

    def test_nothing_of_a_model_goes_over_grpc(self):
        with Daemons(2, worker_flags=[ANY, ANY]) as daemons:
            self.submit(daemons, "--set", "workers.transport=rdma")
            for address in daemons.workers:
                for name in (GOSSIP, ALL):
                    by_way = sent(Page(address), name)
                    self.assertGreater(by_way["verbs"], 0, name)
                    self.assertEqual(by_way["grpc"], 0, name)

    def test_in_a_mixed_job_each_pair_takes_the_way_that_it_has(self):
        with Daemons(4, worker_flags=[ANY, ANY, OFF, OFF]) as daemons:
            ways = {worker["name"]: worker["transport"] for worker in self.submit(daemons)["workers"]}
            for name in ("w0", "w1"):
                self.assertEqual(ways[name], "verbs, but not with w2, w3")
            for name in ("w2", "w3"):
                self.assertTrue(ways[name].startswith("grpc"), ways)
            for index, address in enumerate(daemons.workers):
                by_way = sent(Page(address), ALL)
                self.assertGreater(by_way["grpc"], 0, index)
                self.assertEqual(by_way["verbs"] > 0, index < 2, index)

    def test_a_job_that_demands_rdma_fails_at_once_where_a_worker_has_none(self):
        with Daemons(2, worker_flags=[ANY, OFF]) as daemons:
            status = self.submit(daemons, "--set", "workers.transport=rdma", code=8)
            self.assertRegex(status["reason"], r"worker w1 .*has no RDMA: ")


class TwoMachines(Daemons):
    """The coordinator and worker w0 here; the other machine knows the port."""

    def __init__(self, here):
        self.listen = f"{here}:7070"
        super().__init__(1, "--insecure-network", "--lease-seconds", "5", worker_flags=[("--insecure-network", "--listen", f"{here}:0")])


@unittest.skipUnless("GG_VM_SHARE" in os.environ, "it takes two machines: tests/rdma/vm/test-pair")
@CTest(label="")
class OneOfTwoMachinesDies(ClusterTest):
    """Not of ctest: tests/rdma/vm/test-pair starts it on one of two machines, with a worker `lost` on the other."""

    def test_the_job_goes_on_and_names_the_lost_worker(self):
        with TwoMachines(os.environ["GG_VM_ADDR"]) as daemons:
            daemons.ggctl("submit", "-f", self.job(samples=3200, epochs=5), "--set", "workers.min=2", "--set", "workers.max=2",
                          "--set", "train.batch_size=8", "--set", "workers.transport=rdma", "--set", "workers.start_timeout_seconds=300")

            def status():
                return json.loads(daemons.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]
            wait_for(lambda: (status()["progress"] or {"step": 0})["step"] > 0, "both to train", 300)
            self.assertGreater(sent(Page(daemons.workers[0]), GOSSIP)["verbs"], 0)
            pathlib.Path(os.environ["GG_VM_SHARE"], "kill-a").touch()
            daemons.ggctl("watch", "small", seconds=600)
            ended = status()
            self.assertEqual(ended["state"], "Succeeded", ended)
            gone, = (worker for worker in ended["workers"] if worker["state"] == "lost")
            self.assertEqual(gone["name"], "lost")
            # On the coordinator's clock. Four times the lease: the machine is emulated.
            silence, = re.findall(r"no heartbeat for ([0-9.]+) s", gone["reason"])
            self.assertLess(float(silence), 20)
            self.assertEqual(Page(daemons.coordinator).total("gossipgrad_view_changes_total", change="lost"), 1)
