# SPDX-License-Identifier: Apache-2.0
"""Clusters whose connections are secured: set up as docs/security.md says, used by people with different rights, renewed while they work."""
import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import time
import unittest

from gg_cluster import BIN, PATIENCE, ClusterTest, CTest, processes_with
from gg_daemons import Daemons, Page, wait_for


NOBODY = 65534


def established(port):
    """Connections over TCP that lead to this port of the machine."""
    lines = [line.split() for table in ["tcp", "tcp6"] for line in pathlib.Path("/proc/net", table).read_text().splitlines()[1:]]
    return sum(1 for _, local, _, state, *_ in lines if state == "01" and int(local.split(":")[1], 16) == port)


def certs(*arguments):
    return subprocess.run([str(BIN / "ggctl"), "certs", *map(str, arguments)], capture_output=True, text=True, timeout=60)


@CTest(timeout=600)
class Secured(ClusterTest):
    def setUp(self):
        super().setUp()
        self.authority = self.folder / "certs"
        self.assertEqual(certs("init", self.authority).returncode, 0)
        self.coordinator = self.issue("coordinator", "coordinator")
        self.worker = self.issue("worker", "workers")

    def issue(self, role, name, *more):
        done = certs("issue", self.authority, "--role", role, "--name", name, *more)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def daemons(self, workers):
        return self.enterContext(Daemons(workers, "--tls", self.coordinator, worker_flags=[["--tls", self.worker]] * workers))

    def secrets(self):
        """Lines of all private keys."""
        return {line for path in self.authority.rglob("*.key") for line in path.read_text().splitlines() if not line.startswith("-")}

    def test_a_job_runs_and_each_may_do_what_their_role_says(self):
        cluster = self.daemons(2)
        submit, observe = self.issue("submit", "sue"), self.issue("observe", "ann")
        job = self.job(samples=2000, epochs=2)
        refused = cluster.ggctl("--tls", observe, "submit", "-f", job, check=False)
        self.assertEqual(refused.returncode, 6, refused.stderr)
        self.assertIn("ann (observe) may not call SubmitJob", refused.stderr)
        done = cluster.ggctl("--tls", submit, "submit", "-f", job, "--set", "workers.min=2", "--set", "workers.max=2", "--wait")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("small", cluster.ggctl("--tls", observe, "get", "jobs").stdout)

        plain = cluster.ggctl("get", "jobs", check=False)
        self.assertEqual(plain.returncode, 7, plain.stderr)
        self.assertIn("--tls", plain.stderr)
        wrong = cluster.ggctl("--tls", self.worker, "get", "jobs", check=False)
        self.assertEqual(wrong.returncode, 6, wrong.stderr)

        told = cluster.ggctl("--tls", observe, "describe", "job", "small", "-o", "json").stdout
        told += "".join(pathlib.Path(cluster.log_of(name)).read_text() for name in cluster.process_of)
        told += "".join(processes_with(cluster.token).values())
        for secret in self.secrets():
            self.assertNotIn(secret, told)

    def test_workers_of_two_users_exchange_over_tls(self):
        if os.geteuid() != 0:
            self.skipTest("only root can start a worker as another user")
        cluster = self.daemons(1)
        mine = self.folder / "of-nobody"
        shutil.copytree(self.worker, mine)
        for path in [self.folder, mine, *mine.iterdir()]:
            os.chown(path, NOBODY, -1)
        log = open(self.folder / "other.log", "w")
        self.addCleanup(log.close)
        other = subprocess.Popen([str(BIN.resolve() / "gg-worker"), "--coordinator", cluster.grpc, "--worker-id", "other", "--threads", "1",
                                  "--cache-dir", "", "--tls", str(mine)], user=NOBODY, cwd="/", stdout=log, stderr=log)
        self.addCleanup(other.wait)
        self.addCleanup(other.kill)
        port = int(re.search(r"grpc:127.0.0.1:(\d+)", cluster.log_of("w0").read_text())[1])
        admin = self.issue("admin", "root")
        cluster.ggctl("--tls", admin, "submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=2")
        wait_for(lambda: established(port), "a connection to the worker's port")
        wait_for(lambda: Page(cluster.workers[0]).total("gossipgrad_gossip_exchanges_total", result="ok") > 10, "exchanges")
        wait_for(lambda: "grpc over tcp" in cluster.ggctl("--tls", admin, "describe", "job", "long", "-o", "json").stdout, "the way they go")

    def running(self, cluster, admin, name):
        return re.search(rf"{name} .*running", cluster.ggctl("--tls", admin, "get", "workers", check=False).stdout)

    def test_members_know_each_other_after_a_restart_of_the_coordinator(self):
        cluster = self.daemons(2)
        admin = self.issue("admin", "root")
        cluster.ggctl("--tls", admin, "submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=3")
        wait_for(lambda: self.running(cluster, admin, "w1"), "the job to run")
        cluster.process_of["c"].kill()
        cluster.process_of["c"].wait()
        cluster.start_coordinator()
        name = cluster.start_worker("--tls", self.worker)
        wait_for(lambda: self.running(cluster, admin, name), "the newcomer to train")
        page = len(cluster.workers) - 1
        wait_for(lambda: Page(cluster.workers[page]).total("gossipgrad_gossip_exchanges_total", result="ok") > 10, "its exchanges")

    def test_certificates_are_renewed_while_a_job_runs(self):
        self.issue("coordinator", "coordinator", "--valid", "30s")
        self.issue("worker", "workers", "--valid", "30s")
        expired = time.monotonic() + 31
        cluster = self.daemons(2)
        admin = self.issue("admin", "root")
        cluster.ggctl("--tls", admin, "submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=3")
        self.issue("coordinator", "coordinator")
        self.issue("worker", "workers")
        for page in [cluster.coordinator, *cluster.workers]:
            wait_for(lambda: Page(page).total("gossipgrad_certificate_expiry_seconds") > 3600, "the new certificate")
        wait_for(lambda: time.monotonic() > expired, "the end of the old ones")
        # Whoever connects now meets the new ones: a user, and a worker that joins the job.
        name = cluster.start_worker("--tls", self.worker)
        wait_for(lambda: self.running(cluster, admin, name), "the newcomer to train")
        self.assertEqual(Page(cluster.coordinator).total("gossipgrad_jobs", state="running"), 1)

    def test_files_that_cannot_be_taken_over_show_in_a_metric(self):
        cluster = self.daemons(1)
        for page, folder in [(cluster.coordinator, self.coordinator), (cluster.workers[0], self.worker)]:
            key = pathlib.Path(folder, "tls.key")
            for text, sound in [("half a key", 0), (key.read_text(), 1)]:
                key.write_text(text)
                wait_for(lambda: Page(page).total("gossipgrad_config_last_reload_successful", config="tls") == sound, f"it to be {sound}")

    def test_a_snapshot_is_for_administrators_and_a_refusal_leaves_the_last_one(self):
        cluster = self.daemons(0)
        out = self.folder / "snapshot.db"
        cluster.ggctl("--tls", self.issue("admin", "root"), "admin", "snapshot", "--out", out)
        last = out.read_bytes()
        refused = cluster.ggctl("--tls", self.issue("submit", "bob"), "admin", "snapshot", "--out", out, check=False)
        self.assertEqual(refused.returncode, 6, refused.stderr)
        self.assertIn("gossipgrad:admin", refused.stderr)
        self.assertEqual(out.read_bytes(), last)
        self.assertEqual(list(self.folder.glob("snapshot*")), [out])

    def test_a_daemon_says_what_is_wrong_with_its_certificate(self):
        self.issue("worker", "old", "--valid", "1s")
        expired = time.monotonic() + 2
        wait_for(lambda: time.monotonic() > expired, "its end")
        for folder, sentence in [(self.authority / "old", "expired at"), (self.coordinator, "must be gossipgrad:worker"),
                                 (self.folder / "nothing", "ggctl certs issue")]:
            done = subprocess.run([str(BIN / "gg-worker"), "--coordinator", "127.0.0.1:1", "--tls", str(folder)],
                                  capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 77, done.stderr)
            self.assertIn(sentence, done.stderr)

    def test_ten_thousand_idle_connections_keep_nobody_out(self):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if most != resource.RLIM_INFINITY and most < 11000:
            self.skipTest(f"this user may open {most} files at once")
        soft = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, most))  # what the daemons begin with
        cluster = self.daemons(1)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, most))
        admin = self.issue("admin", "root")
        host, port = cluster.grpc.split(":")
        idle = []
        try:
            for _ in range(10000):
                idle.append(socket.create_connection((host, int(port)), timeout=60 * PATIENCE))
            self.assertIn("idle", cluster.ggctl("--tls", admin, "get", "workers").stdout)
            # Who says nothing is thrown out.
            idle[0].settimeout(60 * PATIENCE)
            while idle[0].recv(1000):
                pass
        finally:
            for connection in idle:
                connection.close()


if __name__ == "__main__":
    unittest.main()
