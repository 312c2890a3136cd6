# SPDX-License-Identifier: Apache-2.0
"""Workers of one host choose shared memory by themselves, and train the same model as without it."""
import json

from gg_cluster import ClusterTest
from gg_daemons import Daemons

OFF = ("--shared-memory", "off")


class SharedMemory(ClusterTest):
    def train(self, *worker_flags):
        """The status of a finished job on one worker for each set of flags."""
        size = len(worker_flags)
        with Daemons(size, worker_flags=worker_flags) as cluster:
            cluster.ggctl("submit", "-f", self.job(samples=2048, epochs=2), "--set", "train.deterministic=true",
                          "--set", f"workers.min={size}", "--set", f"workers.max={size}", "--wait")
            return json.loads(cluster.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]

    def test_the_path_is_named_and_changes_no_bit(self):
        shared, sockets, mixed = self.train((), (), ()), self.train(OFF, OFF, OFF), self.train((), (), OFF)
        self.assertEqual({worker["transport"] for worker in shared["workers"]}, {"grpc over shared memory"})
        self.assertEqual({worker["transport"] for worker in sockets["workers"]}, {"grpc over unix socket"})
        for other in (sockets, mixed):
            self.assertEqual(other["result"]["model_checksum"], shared["result"]["model_checksum"])
