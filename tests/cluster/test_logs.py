# SPDX-License-Identifier: Apache-2.0
"""What workers have logged, read through the coordinator."""
import json
import signal
import subprocess
import unittest

from gg_cluster import ClusterTest, CTest
from gg_daemons import Daemons, wait_for


@CTest(timeout=400)
class Logs(ClusterTest):

    def lines(self, cluster, *arguments):
        return [json.loads(line) for line in cluster.ggctl("logs", *arguments, "-o", "json").stdout.splitlines()]

    def written(self, cluster, worker):
        """(level, message) of each line in the log of a daemon."""
        lines = [json.loads(line) for line in cluster.log_of(worker).read_text().splitlines()]
        return [(line["level"], line["message"]) for line in lines]

    def test_what_workers_write_is_what_is_read(self):
        with Daemons(2, "--settle-seconds", "0.5") as cluster:
            cluster.ggctl("submit", "-f", self.job(), "--set", "workers.min=2", "--set", "workers.max=2", "--wait")
            read = self.lines(cluster, "small")
            self.assertEqual(read, sorted(read, key=lambda line: line["time"]))
            for worker in ("w0", "w1"):
                own = [(line["level"], line["message"]) for line in read if line["worker"] == worker]
                self.assertIn(("info", "job finished"), own)
                self.assertEqual(own, self.written(cluster, worker)[:len(own)])
            text = cluster.ggctl("logs", "small", "--worker", "w1", "--tail", 1)
            self.assertEqual(len(text.stdout.splitlines()), 1)
            self.assertTrue(text.stdout.startswith("info "), text.stdout)

            cluster.process_of["w1"].send_signal(signal.SIGKILL)
            cluster.process_of["w1"].wait()
            wait_for(lambda: "w1" not in cluster.ggctl("get", "workers", "-o", "name").stdout, "a worker that is gone")
            left = cluster.ggctl("logs", "small", "--worker", "w1")
            self.assertEqual(left.stderr, "")
            self.assertIn("job finished", left.stdout)

    def test_following_ends_with_the_job(self):
        with Daemons(1) as cluster:
            cluster.ggctl("submit", "-f", self.job(samples=48000, epochs=2))
            with subprocess.Popen(cluster.command("logs", "small", "-f"), env=cluster.environment, stdout=subprocess.PIPE, text=True) as follower:
                lines = list(follower.stdout)
            self.assertEqual(follower.returncode, 0)
            self.assertTrue(any("job finished" in line for line in lines), lines)

    def test_following_outlives_a_restart_of_the_coordinator(self):
        with Daemons(1) as cluster:
            cluster.ggctl("submit", "-f", self.long_job())
            follower = self.start("--server", cluster.grpc, "logs", "long", "-f")
            follower.wait_for(lambda: "job running" in follower.stdout(), "a job that is followed")
            cluster.process_of["c"].send_signal(signal.SIGKILL)
            cluster.process_of["c"].wait()
            cluster.start_coordinator()
            follower.wait_for(lambda: "lost the coordinator" in follower.stderr(), "a loss that is noticed")
            wait_for(lambda: cluster.ggctl("get", "workers", "--state", "running", "-o", "name").stdout, "the worker to come back")
            cluster.ggctl("cancel", "long")
            self.assertEqual(follower.finish(60), 0, follower.stderr())
            self.assertNotIn("it is gone", follower.stderr())


if __name__ == "__main__":
    unittest.main()
