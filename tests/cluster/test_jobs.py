# SPDX-License-Identifier: Apache-2.0
"""Workers that end when their work is done, as batch systems expect of a process."""
import unittest

from gg_cluster import PATIENCE
from gg_daemons import Daemons

JOB = """
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: NAME}
spec:
  model: {name: mlp, hidden: [8]}
  data: {format: synthetic, train_samples: 256, test_samples: 64}
  train: {epochs: 1, batch_size: 16}
  workers: {min: 2, max: 2}
"""


class Jobs(unittest.TestCase):
    def submit(self, cluster, name, *flags, check=True):
        path = f"{cluster.folder.name}/{name}.yaml"
        with open(path, "w") as file:
            file.write(JOB.replace("NAME", name))
        return cluster.ggctl("submit", "-f", path, "--wait", *flags, check=check)

    def test_a_worker_ends_with_0_after_as_many_jobs_as_it_was_told_and_others_serve_on(self):
        with Daemons(2, worker_flags=[("--jobs", "1"), ("--jobs", "2")]) as cluster:
            self.submit(cluster, "first")
            self.assertEqual(cluster.process_of["w0"].wait(60 * PATIENCE), 0, "w0 has done its one job")
            self.assertIsNone(cluster.process_of["w1"].poll(), "w1 has another one to do")
            cluster.start_worker()
            self.submit(cluster, "second")
            self.assertEqual(cluster.process_of["w1"].wait(60 * PATIENCE), 0, "w1 has done two jobs")
            self.assertIsNone(cluster.process_of["w2"].poll(), "w2 serves until it is told to end")

    def test_a_job_that_fails_is_not_counted(self):
        with Daemons(2, worker_flags=[("--jobs", "1")] * 2) as cluster:
            failed = self.submit(cluster, "no-data", "--set", "data.format=idx", "--set", "data.path=/nowhere", check=False)
            self.assertEqual(failed.returncode, 8, failed.stderr)
            self.submit(cluster, "sound")
            for name in ("w0", "w1"):
                self.assertEqual(cluster.process_of[name].wait(60 * PATIENCE), 0, name)


if __name__ == "__main__":
    unittest.main()
