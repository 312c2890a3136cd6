# SPDX-License-Identifier: Apache-2.0
"""The documents behind the page, as the coordinator and `ggctl ui` serve them: the same as `-o json`, also after a restart."""
import json
import signal
import subprocess
import urllib.error
import urllib.request

from gg_cluster import BIN, LOCK_STEP, PATIENCE, ClusterTest
from gg_daemons import Daemons, wait_for
from test_security import certs


def get(address, path, host=None):
    """Code and body; addresses are asked directly, whatever proxy there is."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    request = urllib.request.Request(f"http://{address}{path}", headers={"Host": host} if host else {})
    try:
        with opener.open(request, timeout=10 * PATIENCE) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def document(address, path):
    code, body = get(address, path)
    assert code == 200, f"{path}: {code} {body}"
    return json.loads(body)


class Served(ClusterTest):
    def ui(self, cluster, *flags):
        """Address of a `ggctl ui` that lives as long as the test."""
        process = subprocess.Popen([str(BIN / "ggctl"), "--server", cluster.grpc, "ui", "--listen", "127.0.0.1:0", *flags], text=True,
                                   env=cluster.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        line = process.stdout.readline().strip()
        self.assertTrue(line.startswith("http://127.0.0.1:"), line)
        return process, line.removeprefix("http://").rstrip("/")

    def test_the_page_and_its_documents_while_a_job_runs_and_after_a_crash(self):
        cluster = self.enterContext(Daemons(2))
        cluster.ggctl("submit", "-f", self.long_job(), "--set", "workers.min=2", "--set", "workers.max=2", *LOCK_STEP)
        history = wait_for(lambda: (h := document(cluster.coordinator, "/api/v1/jobs/long/history"))["points"][5:] and h, "a history")
        last = history["points"][-1]
        self.assertEqual(last["workers"], 2)
        self.assertGreater(last["samples_per_second"], 0)
        self.assertIsNotNone(last["staleness_steps"])
        self.assertEqual({track["worker_id"] for track in history["workers"]}, {"w0", "w1"})
        partners = document(cluster.coordinator, "/api/v1/jobs/long/partners?from=0&steps=2")
        self.assertEqual(partners["workers"], [w["name"] for w in document(cluster.coordinator, "/api/v1/jobs/long")["status"]["workers"]])
        self.assertEqual(sorted(partners["steps"][0]["pairs"]), [[0, 1], [1, 0]])

        _, ui = self.ui(cluster)
        for address in (cluster.coordinator, ui):
            self.assertIn("<!doctype html>", get(address, "/")[1].lower())
            self.assertEqual(get(address, "/api/v1/jobs", host="evil.example")[0], 421)
            self.assertTrue(document(address, "/api/v1/server")["ready"])
            self.assertEqual([w["name"] for w in document(address, "/api/v1/workers")["items"]], ["w0", "w1"])

        cluster.ggctl("cancel", "long")
        wait_for(lambda: document(ui, "/api/v1/jobs/long")["status"]["state"] == "Cancelled", "the end")
        wait_for(lambda: "Delivering" not in get(cluster.coordinator, "/api/v1/jobs/long")[1], "the workers' end")
        for path, verb in (("/api/v1/jobs", ("get", "jobs")), ("/api/v1/jobs/long", ("describe", "job", "long"))):
            self.assertEqual(document(cluster.coordinator, path), json.loads(cluster.ggctl(*verb, "-o", "json").stdout))
        history = document(cluster.coordinator, "/api/v1/jobs/long/history")
        speed_use = document(cluster.coordinator, "/api/v1/jobs/long")["status"]["progress"]["total_speed_use"]
        self.assertEqual([machine["worker"] for machine in speed_use["machines"]], ["w0", "w1"])
        self.assertAlmostEqual(speed_use["used_ratio"] + sum(limit["lost_ratio"] for limit in speed_use["limits"]), 1, places=3)
        cluster.process_of["c"].send_signal(signal.SIGKILL)
        cluster.process_of["c"].wait()
        code, body = get(ui, "/api/v1/jobs")
        self.assertEqual(code, 503)
        self.assertTrue(json.loads(body)["error"])
        cluster.start_coordinator()
        self.assertEqual(document(cluster.coordinator, "/api/v1/jobs/long/history"), history)
        self.assertEqual(document(cluster.coordinator, "/api/v1/jobs/long")["status"]["progress"]["total_speed_use"], speed_use)
        wait_for(lambda: get(ui, "/api/v1/jobs")[0] == 200, "the coordinator behind ggctl ui")

    def test_partners_are_those_that_meet_also_after_a_checkpoint_and_a_loss(self):
        cluster = self.enterContext(Daemons(5, worker_flags=[("--log-level", "debug")] * 5))
        cluster.ggctl("submit", "-f", self.long_job(), "--set", "workers.min=5", "--set", "workers.max=5",
                      "--set", f"checkpoint.folder={self.folder}", "--set", "checkpoint.every_steps=1000", *LOCK_STEP)

        def told(name):
            """The newest step of which a worker has logged whom it met."""
            whole = cluster.log_of(name).read_text().split("\n")[:-1]
            lines = [json.loads(line) for line in whole if '"partners"' in line]
            return lines[-1] if lines else None

        def expect_right_partners(names, after_view):
            right = {name: set() for name in names}

            def look():
                for name, steps in right.items():
                    met = told(name)
                    if met is None or int(met["view"]) <= after_view:
                        continue
                    partners = document(cluster.coordinator, f"/api/v1/jobs/long/partners?from={met['step']}&steps=1")
                    for step in partners["steps"]:  # none: of a step before the last checkpoint
                        sends_to = dict(step["pairs"])[partners["workers"].index(name)]
                        self.assertEqual(partners["workers"][sends_to], met["sends_to"], f"{name} in step {met['step']}")
                        steps.add(met["step"])
                return all(len(steps) >= 3 for steps in right.values())

            wait_for(look, f"three steps of each of {names}")

        wait_for(lambda: document(cluster.coordinator, "/api/v1/jobs/long")["status"]["checkpoints"], "a checkpoint")
        expect_right_partners(["w0", "w1", "w2", "w3", "w4"], after_view=0)
        view = int(told("w0")["view"])
        cluster.process_of["w3"].kill()
        expect_right_partners(["w0", "w1", "w2", "w4"], after_view=view)

    def test_with_certificates_only_ggctl_ui_shows_jobs(self):
        authority = self.folder / "certs"
        self.assertEqual(certs("init", authority).returncode, 0)
        folder = {role: certs("issue", authority, "--role", role, "--name", role).stdout.strip() for role in ("coordinator", "observe")}
        cluster = self.enterContext(Daemons(0, "--tls", folder["coordinator"]))
        code, page = get(cluster.coordinator, "/")
        self.assertEqual(code, 200)
        self.assertIn("ggctl ui", page)
        self.assertEqual(get(cluster.coordinator, "/api/v1/jobs")[0], 404)
        process, ui = self.ui(cluster, "--tls", folder["observe"])
        self.assertEqual(document(ui, "/api/v1/jobs")["items"], [])
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(30 * PATIENCE), 0)

    def test_the_page_is_for_this_machine_only(self):
        done = subprocess.run([str(BIN / "ggctl"), "ui", "--listen", "0.0.0.0:0"], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 2)
        self.assertIn("127.0.0.1", done.stderr)
