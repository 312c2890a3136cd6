# SPDX-License-Identifier: Apache-2.0
"""A job with workers of its own, as a Kubernetes run has them: `ggctl apply` and `gg-worker --job`."""

import json
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor

from gg_cluster import ClusterTest, CTest
from gg_daemons import wait_for
from gg_machines import Machines, Network, ip, why_not
from gg_team import Team

CONFLICT = 5
FAILED = 8
CANCELLED = 9
TERMINATED = 143
DEDICATED = "--set=workers.dedicated=true"
WHY_NOT = why_not()


@CTest(timeout=600)
class BoundWorkers(ClusterTest):
    def setUp(self):
        super().setUp()
        self.team = self.enterContext(Team(self.folder))
        self.team.open()

    def apply(self, text, *flags, name="run", code=0):
        return self.team.ggctl("apply", "--name", name, "--ddp", *flags, "--", "sh", "-c", text, code=code)

    def pod(self, name, *flags, job="run"):
        self.team.add_worker(name, "--job", job, *flags)
        return self.team.process_of[name]

    def log(self, name):
        return self.team.log_of(name).read_text()

    def states(self):
        return sorted(
            job["status"]["state"] for job in json.loads(self.team.ggctl("get", "jobs", "-o", "json"))["items"]
        )

    def test_workers_serve_only_their_job_and_all_exit_with_its_result(self):
        self.team.add_worker("pool")
        stranger = self.pod("stranger", job="other")
        self.apply("echo on $MACHINE", DEDICATED, "--workers=2")
        first = self.pod("first")
        self.assertIn("on pool", self.apply("echo on $MACHINE", "--logs", name="plain"))
        self.assertIn("1 idle, 2 needed; it takes only its own", self.team.status("run")["reason"])
        self.assertEqual([self.pod("second").wait(60), first.wait(60), self.pod("late").wait(60)], [0, 0, 0])
        self.assertIn("on first", self.log("first").splitlines())
        self.apply("sleep 100", DEDICATED, name="other")
        self.team.ggctl("wait", "other", "--for=running")
        self.assertEqual(self.team.status("other")["reason"], "started on 1 worker; no step reported yet")
        self.team.ggctl("cancel", "other")
        self.assertEqual(stranger.wait(60), CANCELLED)

    def test_every_worker_shows_the_traceback_once(self):
        self.apply("[ $RANK = 1 ] || sleep 100; seq 71 73 >&2; exit 1", DEDICATED, "--workers=2")
        self.assertEqual([pod.wait(60) for pod in (self.pod("first"), self.pod("second"))], [FAILED, FAILED])
        self.assertEqual(self.pod("late").wait(60), FAILED)
        for name in ("first", "second", "late"):
            self.assertEqual(self.log(name).splitlines().count("72"), 1, self.log(name))

    def test_evictions_use_up_no_restarts(self):
        self.apply("echo start $TORCHELASTIC_RESTART_COUNT; sleep 100", DEDICATED, "--set=checkpoint.restarts=1")
        for count in range(3):
            pod = self.pod(f"pod{count}")
            self.team.await_log("run", f"start {count}")
            pod.terminate()
            self.assertEqual(pod.wait(60), TERMINATED)
        self.assertEqual(self.states(), ["Pending"])

    def test_a_suspension_keeps_the_progress(self):
        checkpoints = self.folder / "checkpoints"
        settings = (DEDICATED, f"--set=checkpoint.folder={checkpoints}", "--upload-checkpoints", "--workers=2")
        self.team.ggctl("apply", "-f", self.long_job(), "--name=run", *settings)
        pods = [self.pod(name, "--fail-points=step=sleep(20)") for name in ("a", "b")]
        self.team.ggctl("wait", "run", "--for=step>20")
        self.assertEqual(self.team.status("run")["reason"], "training on 2 workers")
        for pod in pods:
            pod.terminate()
        self.assertEqual([pod.wait(60) for pod in pods], [TERMINATED, TERMINATED])
        shutil.rmtree(checkpoints)
        for name in ("c", "d"):
            self.pod(name, "--fail-points=step=sleep(20)")
        wait_for(lambda: self.team.events("run", "Resumed"), "the job to resume", every=0.3)
        self.assertEqual(self.team.events("run", "CheckpointsPassedOver"), [])

    def test_a_model_that_came_with_the_image_is_no_result(self):
        (self.folder / "model.pt").write_text("old")
        for text, code in (("true", FAILED), ("sleep 0.1; echo new >model.pt", 0)):
            self.apply(text, DEDICATED, "--set=model.output=model.pt", "--set=script.directory=.")
            self.assertEqual(self.pod("pod").wait(60), code)
        (self.folder / "model.pt").unlink()
        self.team.ggctl("model", "pull", "run")
        self.assertEqual((self.folder / "model.pt").read_text(), "new\n")

    def test_a_ddp_programs_checkpoints_must_lie_below_its_directory(self):
        for folder, code in (("project", FAILED), ("elsewhere", FAILED), ("project/saved", 0)):
            self.apply("true", DEDICATED, "--set=script.directory=project", f"--set=checkpoint.folder={folder}")
            self.assertEqual(self.pod("pod").wait(60), code)

    def test_apply_makes_one_job_for_equal_settings(self):
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.apply, ["true"] * 4))
        self.assertIn("other settings", self.apply("false", code=CONFLICT))
        self.team.add_worker("pool")
        for _ in range(2):
            self.assertIn("job/run unchanged", self.apply("true", "--wait"))
        for _ in range(2):
            self.apply("false", "--wait", code=FAILED)
        self.assertIn("job/run submitted", self.apply("true", "--wait"))
        self.assertEqual(self.states(), ["Failed", "Succeeded", "Succeeded"])

    def test_a_new_key_replaces_a_job_only_when_its_workers_are_gone(self):
        self.apply("sleep 100", DEDICATED, "--key=old")
        pod = self.pod("old")
        self.assertIn("still there", self.apply("true", DEDICATED, "--key=new", "--request-timeout=3s", code=CONFLICT))
        pod.terminate()
        self.apply("true", DEDICATED, "--key=new", "--request-timeout=60s")
        self.apply("sleep 100", DEDICATED, "--key=old")  # A late Pod of the deleted run.
        self.assertEqual(self.pod("new").wait(60), 0)
        self.assertEqual(self.states(), ["Cancelled", "Succeeded"])


@unittest.skipIf(WHY_NOT, WHY_NOT)
@CTest(timeout=300)
class BlockedPorts(ClusterTest):
    def test_a_run_fails_and_another_job_names_the_cause(self):
        hosts = ("w0", "w1", "w2", "w3")
        network = self.enterContext(Network("c", *hosts))
        for host in hosts:
            rule = ("-n", network.space(host), "rule", "add")
            ip(*rule, "pref", 1, "to", network.address["c"], "lookup", "main")
            for side in ("sport", "dport"):
                ip(*rule, "pref", 2, "ipproto", "tcp", side, 7100, "lookup", "main")
            ip(*rule, "pref", 3, "ipproto", "tcp", "prohibit")
        flags = [["--allow-scripts", "--listen", f"{network.address[host]}:7100"] for host in hosts]
        for own in flags[:2]:
            own.append("--job=run")
        machines = self.enterContext(Machines(network, flags))
        machines.ggctl("submit", "--name=run", DEDICATED, "--workers=2", "--ddp", "--", "sleep", "200")
        machines.ggctl("submit", "--name=plain", "--workers=2", "--ddp", "--", "sleep", "200")

        def reason(job):
            return json.loads(machines.ggctl("describe", "job", job, "-o", "json").stdout)["status"]["reason"]

        self.assertEqual(machines.process_of["w0"].wait(120), FAILED)
        self.assertRegex(reason("run"), "w. cannot connect to worker w.*NetworkPolicy")
        wait_for(lambda: "no step reported yet" in reason("plain"), "the other job to start", every=0.3)
        self.assertIn("NetworkPolicy", reason("plain"))
