# SPDX-License-Identifier: Apache-2.0
"""Processes that die or hang, and hostile surroundings: an outcome with the culprit's name and the cause. How jobs go on without
a worker is in test_elastic.py."""
import os
import signal
import unittest

from gg_cluster import BIN, LOCK_STEP, PACED, SLOW_START, ClusterTest, CTest, metrics_of, processes_with

BOUND = 10  # seconds that the exit of ggctl is waited for, times PATIENCE
NEEDS_ALL = ("--set", "workers.lost=fail")


@CTest(label="kill", timeout=400)
class Kills(ClusterTest):
    def run_long(self, workers=4, *more):
        run = self.start("local", "run", "-f", self.long_job(), "--workers", workers, *more, env={"GOSSIPGRAD_FAIL_POINTS": PACED})
        return run, run.wait_until_training(workers)

    def test_killed_worker_fails_the_job_and_is_named(self):
        run, pids = self.run_long(4, *NEEDS_ALL)
        victim = pids[2]
        command = processes_with(run.token)[victim]
        worker_id = command.split("--worker-id")[1].strip(" =").split(" ")[0]
        os.kill(victim, signal.SIGKILL)
        self.assertEqual(run.finish(BOUND), 8, run.stderr())
        self.assertRegex(run.stderr(), "its control stream closed|was killed by signal 9")  # by who has noticed first
        self.assertIn(worker_id, run.stderr())
        self.assertIn(str(victim), run.stderr())

    def test_killed_first_worker_is_nothing_special(self):
        run, pids = self.run_long(3, *NEEDS_ALL)
        os.kill(pids[0], signal.SIGKILL)
        self.assertEqual(run.finish(BOUND), 8, run.stderr())

    def test_killed_coordinator_is_reported(self):
        run, _ = self.run_long()
        coordinator = run.children("gg-coordinator")[0]
        os.kill(coordinator, signal.SIGKILL)
        self.assertEqual(run.finish(BOUND), 7, run.stderr())
        self.assertIn("coordinator", run.stderr())
        self.assertIn(str(coordinator), run.stderr())

    def test_frozen_worker_loses_its_lease(self):
        run, pids = self.run_long(4, *NEEDS_ALL)
        os.kill(pids[1], signal.SIGSTOP)
        self.assertEqual(run.finish(BOUND), 8, run.stderr())
        self.assertRegex(run.stderr(), rf"pid {pids[1]}\).*no heartbeat for [\d.]+ s \(lease 5\.0 s\)")

    def test_frozen_coordinator_is_reported(self):
        run, _ = self.run_long(2)
        coordinator = run.children("gg-coordinator")[0]
        os.kill(coordinator, signal.SIGSTOP)
        self.assertEqual(run.finish(BOUND), 7, run.stderr())
        self.assertIn(str(coordinator), run.stderr())

    def test_killed_ggctl_takes_its_cluster_along(self):
        run, _ = self.run_long(2)
        os.kill(run.process.pid, signal.SIGKILL)
        run.finish(5)

    def test_the_next_run_removes_what_a_killed_one_left(self):
        temporary = self.folder / "tmp"
        temporary.mkdir()
        env = {"TMPDIR": str(temporary)}
        run = self.start("local", "run", "-f", self.long_job(), "--workers", 1, env=env)
        run.wait_until_training(1)
        left, = temporary.iterdir()
        other = self.start("local", "run", "-f", self.long_job(), "--workers", 1, env=env)
        other.wait_until_training(1)
        self.assertTrue(left.exists())  # its owner lives
        living, = set(temporary.iterdir()) - {left}
        os.kill(run.process.pid, signal.SIGKILL)
        run.finish(5)
        self.assertTrue(left.exists())
        self.result("-f", self.job(), "--workers", 1, env=env)
        self.assertEqual(list(temporary.iterdir()), [living])
        os.kill(other.process.pid, signal.SIGTERM)
        self.assertEqual(other.finish(BOUND), 130, other.stderr())
        self.assertEqual(list(temporary.iterdir()), [])

    def test_interrupt_stops_everything(self):
        for how in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            with self.subTest(how=how):
                run, _ = self.run_long(2)
                os.kill(run.process.pid, how)
                self.assertEqual(run.finish(BOUND), 130, run.stderr())

    def test_failed_job_still_prints_its_json(self):
        run, pids = self.run_long(2, "-o", "json", *NEEDS_ALL)
        os.kill(pids[1], signal.SIGKILL)
        self.assertEqual(run.finish(BOUND), 8, run.stderr())
        result = run.json()
        self.assertEqual(result["state"], "Failed")
        self.assertIn("worker-1", result["reason"])


class Frozen(ClusterTest):
    """A worker that stands still for a while, long enough to miss exchanges and short enough to keep its lease."""

    def patient_programs(self):
        """A --bin-dir whose coordinator grants leases that no noise on this machine can cost."""
        folder = self.folder / "bin"
        folder.mkdir()
        (folder / "gg-worker").symlink_to(BIN.resolve() / "gg-worker")
        coordinator = folder / "gg-coordinator"
        coordinator.write_text("#!/usr/bin/env python3\n"
                               "import os, sys\n"
                               "arguments = sys.argv[1:]\n"
                               "arguments[arguments.index('--lease-seconds') + 1] = '120'\n"
                               f"os.execv({str(BIN.resolve() / 'gg-coordinator')!r}, ['gg-coordinator'] + arguments)\n")
        coordinator.chmod(0o755)
        return folder

    def test_others_step_on_while_one_worker_stands_still_and_all_meet_again(self):
        job = self.job("frozen", samples=48000, epochs=4)
        run = self.start("local", "run", "-f", job, "--workers", 3, "--set", "exchange.deadline_seconds=0.2", "--bin-dir",
                         self.patient_programs(), "-o", "json", *LOCK_STEP, env={"GOSSIPGRAD_FAIL_POINTS": SLOW_START})
        pids = run.wait_until_training(3)
        frozen, others = pids[1], [pids[0], pids[2]]
        os.kill(frozen, signal.SIGSTOP)
        before = {pid: metrics_of(pid) for pid in others}

        def stepped_without_it():
            now = {pid: metrics_of(pid) for pid in others}
            grown = {name: [now[pid].get(name, 0) - before[pid].get(name, 0) for pid in others]
                     for name in ("gossipgrad_steps_total", "gossipgrad_gossip_skipped_total")}
            return min(grown["gossipgrad_steps_total"]) >= 20 and min(grown["gossipgrad_gossip_skipped_total"]) >= 3
        try:
            run.wait_for(stepped_without_it, "twenty steps of both others, without the frozen worker")
        finally:
            os.kill(frozen, signal.SIGCONT)
        self.assertEqual(run.finish(120), 0, run.stderr())
        result = run.json()
        self.assertEqual(result["state"], "Succeeded")
        self.assertEqual(result["workers"], 3)
        self.assertGreaterEqual(result["skipped_exchanges"], 6)
        self.assertEqual(len(result["replica_accuracy"]), 3)
        self.assertLess(max(result["replica_accuracy"]) - min(result["replica_accuracy"]), 0.1, result)
        self.assertLess(result["consensus_distance"], 0.1, result)


class KillsByState(ClusterTest):
    """The same before the first step and after the last."""

    LOADS_LONG = ("--set", "data.train_samples=4000000")
    SCORES_LONG = ("--set", "model.name=lenet", "--set", "workers.device=reference", "--set", "data.shape=[1,28,28]",
                   "--set", "data.train_samples=64", "--set", "train.epochs=1", "--set", "data.test_samples=50000",
                   "--set", "train.evaluate_every_epochs=0")

    def killed_in(self, state, program, settings):
        run = self.start("local", "run", "-f", self.long_job(), "--workers", 2, *settings)
        run.wait_for(lambda: f"long: {state}" in run.stderr(), f"state {state}")
        victim = run.children(program)[-1]
        os.kill(victim, signal.SIGKILL)
        code = run.finish(BOUND)
        self.assertIn(f"pid {victim}", run.stderr())
        return code

    def test_worker_while_starting(self):
        self.assertEqual(self.killed_in("Starting", "gg-worker", self.LOADS_LONG), 8)

    def test_coordinator_while_starting(self):
        self.assertEqual(self.killed_in("Starting", "gg-coordinator", self.LOADS_LONG), 7)

    def test_worker_while_completing(self):
        self.assertEqual(self.killed_in("Completing", "gg-worker", self.SCORES_LONG + NEEDS_ALL), 8)

    def test_coordinator_while_completing(self):
        self.assertEqual(self.killed_in("Completing", "gg-coordinator", self.SCORES_LONG), 7)


class Environment(ClusterTest):
    def test_proxy_settings_do_not_reach_the_cluster(self):
        black_hole = "http://192.0.2.1:9"
        result = self.result("-f", self.job(), "--workers", 2,
                             env={"http_proxy": black_hole, "https_proxy": black_hole, "grpc_proxy": black_hole})
        self.assertEqual(result["state"], "Succeeded")

    def test_unwritable_temporary_folder_is_an_error_not_a_crash(self):
        run = self.start("local", "run", "-f", self.job(), "--workers", 1, env={"TMPDIR": "/proc"})
        self.assertNotIn(run.finish(30), (0, -signal.SIGABRT, -signal.SIGSEGV))
        self.assertIn("/proc", run.stderr())

    def test_a_worker_that_freezes_before_it_registers_is_named(self):
        folder = self.folder / "bin"
        folder.mkdir()
        (folder / "gg-coordinator").symlink_to(BIN.resolve() / "gg-coordinator")
        worker = folder / "gg-worker"
        worker.write_text("#!/usr/bin/env python3\n"
                          "import os, signal, sys\n"
                          "if 'worker-1' in sys.argv:\n"
                          "    os.kill(os.getpid(), signal.SIGSTOP)\n"
                          f"os.execv({str(BIN.resolve() / 'gg-worker')!r}, ['gg-worker'] + sys.argv[1:])\n")
        worker.chmod(0o755)
        run = self.start("local", "run", "-f", self.job(), "--workers", 2, "--bin-dir", folder, "-o", "json")
        self.assertEqual(run.finish(60), 8, run.stderr())
        self.assertRegex(run.json()["reason"], r"worker-1 \(pid \d+\) did not register within 30s")

    def test_closed_output_is_quiet(self):
        read, write = os.pipe()
        os.close(read)
        run = self.start("explain", "--all", stdout=write)
        os.close(write)
        self.assertEqual(run.finish(20), 0)
        self.assertEqual(run.stderr(), "")

    def test_a_failure_before_the_first_process_names_the_job_as_it_was_given(self):
        run = self.start("local", "run", "-f", self.job(), "--workers", 1, "--set", "train.seed=77", "-o", "json",
                         "--log-dir", "/proc/none")
        self.assertNotEqual(run.finish(20), 0)
        self.assertEqual((run.json()["model"], run.json()["seed"]), ("mlp", 77))

    def test_missing_daemons_are_named(self):
        run = self.start("local", "run", "-f", self.job(), "--workers", 1, "--bin-dir", self.folder)
        self.assertNotEqual(run.finish(20), 0)
        self.assertIn("gg-coordinator", run.stderr())


if __name__ == "__main__":
    unittest.main()
