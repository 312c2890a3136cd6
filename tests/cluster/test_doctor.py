# SPDX-License-Identifier: Apache-2.0
"""`ggctl doctor --server` on real clusters: a healthy one, and one with the faults that users meet."""
import json
import signal
import subprocess
import unittest

from gg_cluster import BIN, LOCK_STEP, SLOW_START, ClusterTest
from gg_daemons import Daemons, wait_for
from gg_machines import Machines, Network, why_not

WHY_NOT = why_not()


def examine(daemons, wait):
    """Exit code and document, once all workers are registered."""
    wait_for(lambda: len(json.loads(daemons.ggctl("get", "workers", "-o", "json").stdout)["items"]) == len(daemons.workers),
             "the workers to register")
    done = daemons.ggctl("doctor", "--wait", wait, "-o", "json", check=False)
    return done.returncode, json.loads(done.stdout)


def results(document):
    """name -> its checks of the cluster."""
    found = {}
    for check in document["cluster"]["checks"]:
        found.setdefault(check["name"], []).append(check)
    return found


class OnOneMachine(ClusterTest):
    def test_a_healthy_cluster_that_trains_is_not_disturbed(self):
        with Daemons(3, worker_flags=[("--fail-points", SLOW_START)] * 3) as daemons:
            daemons.ggctl("submit", "-f", self.job(samples=20000, epochs=3), "--set", "workers.min=3", "--set", "workers.max=3",
                          *LOCK_STEP)
            wait_for(lambda: json.loads(daemons.ggctl("get", "jobs", "-o", "json").stdout)["items"][0]["status"]["state"] == "Running",
                     "the job to run")
            _, document = examine(daemons, "20s")
            self.assertEqual([check for check in document["cluster"]["checks"] if check["result"] != "ok"], [])
            self.assertEqual([[peer["result"] for peer in worker["peers"]] for worker in document["cluster"]["workers"]],
                             [["connected"] * 2] * 3)
            self.assertEqual({worker["version"] for worker in document["cluster"]["workers"]}, {document["cluster"]["version"]})
            daemons.ggctl("watch", "small")
            status = json.loads(daemons.ggctl("describe", "job", "small", "-o", "json").stdout)["status"]
            self.assertEqual((status["state"], status["result"]["skipped_exchanges"]), ("Succeeded", 0))

    def test_a_frozen_worker_is_named(self):
        with Daemons(2, "--lease-seconds", "600") as daemons:
            examine(daemons, "10s")
            daemons.process_of["w1"].send_signal(signal.SIGSTOP)
            code, document = examine(daemons, "1s")
            self.assertEqual(code, 1)
            self.assertIn("no answer from w1", results(document)["workers"][0]["found"])


@unittest.skipIf(WHY_NOT, WHY_NOT)
class OnSeveralMachines(ClusterTest):
    """w0 and w1 do not hear each other, w2 publishes 127.0.0.1, w3 a name that nobody knows."""

    def test_each_pair_that_cannot_connect_is_shown_with_its_remedy(self):
        names = ["w0", "w1", "w2", "w3"]
        with Network("c", *names) as network:
            def reachable(name):
                return ("--insecure-network", "--listen", f"{network.address[name]}:0")
            flags = [reachable("w0"), reachable("w1"), ("--insecure-network", "--listen", "127.0.0.1:0"),
                     (*reachable("w3"), "--advertise-host", "w3")]
            with Machines(network, flags) as daemons:
                _, healthy = examine(daemons, "10s")
                pairs = self.pairs(healthy)
                self.assertEqual((pairs["w0", "w1"], pairs["w1", "w0"]), ("connected", "connected"))
                network.cut("w0", "w1")
                code, document = examine(daemons, "5s")
                self.assertEqual(code, 1)
                self.assertEqual(self.pairs(document), {
                    ("w0", "w1"): "timed-out", ("w0", "w2"): "misdirected", ("w0", "w3"): "unknown-name",
                    ("w1", "w0"): "timed-out", ("w1", "w2"): "misdirected", ("w1", "w3"): "unknown-name",
                    ("w2", "w0"): "connected", ("w2", "w1"): "connected", ("w2", "w3"): "unknown-name",
                    ("w3", "w0"): "connected", ("w3", "w1"): "connected", ("w3", "w2"): "misdirected"})
                remedy = {check["found"].split(" at ")[0]: check["remedy"] for check in results(document)["reach"]}
                self.assertIn("firewall", remedy["w0 cannot reach w1"])
                self.assertIn("firewall", remedy["w1 cannot reach w0"])
                self.assertIn("start w2 on w2 with `gg-worker --listen", remedy["w0, w1, w3 cannot reach w2"])
                self.assertIn("--advertise-host", remedy["w0, w1, w2 cannot reach w3"])
                own = next(check for check in document["checks"] if check["name"] == "address")
                self.assertIn(network.address["c"], own["found"])

    def test_workers_with_certificates_reach_each_other(self):
        certs = self.folder / "certs"
        subprocess.run([BIN / "ggctl", "certs", "init", certs], check=True, capture_output=True)
        for role in ("coordinator", "worker", "admin"):
            subprocess.run([BIN / "ggctl", "certs", "issue", certs, "--role", role, "--name", role], check=True, capture_output=True)
        with Network("c", "w0", "w1") as network:
            flags = [("--tls", f"{certs}/worker", "--listen", f"{network.address[name]}:0") for name in ("w0", "w1")]
            with Machines(network, flags, ("--tls", f"{certs}/coordinator")) as daemons:
                daemons.environment["GGCTL_TLS"] = f"{certs}/admin"
                _, document = examine(daemons, "5s")
                self.assertEqual(self.pairs(document), {("w0", "w1"): "connected", ("w1", "w0"): "connected"})

    @staticmethod
    def pairs(document):
        return {(worker["name"], peer["name"]): peer["result"] for worker in document["cluster"]["workers"] for peer in worker["peers"]}


if __name__ == "__main__":
    unittest.main()
