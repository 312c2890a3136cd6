# SPDX-License-Identifier: Apache-2.0
"""The units of deploy/systemd under a real systemd, which is process 1 of name spaces of its own."""
import os
import pathlib
import subprocess

from helpers import BIN, ROOT, DeployTest, free_ports, processes_with, wait_for

UNITS = sorted((ROOT / "deploy/systemd").glob("*.service"))


class Confinement(DeployTest):
    def test_no_unit_may_do_much(self):
        self.needs("systemd-analyze")
        for unit in UNITS:
            self.run_to_end("systemd-analyze", "security", "--offline=yes", "--threshold=30", "--no-pager", unit)


class UnderSystemd(DeployTest):
    def setUp(self):
        self.needs("systemd-sysusers", "unshare", "nsenter")
        if os.getuid() != 0:
            self.skipTest("a systemd of its own needs root")
        if pathlib.Path("/run/systemd/system").exists():
            self.skipTest("this machine runs systemd, whose control groups a second one would take for its own")
        super().setUp()
        allowed = self.run_to_end("unshare", "--mount", "--pid", "--fork", "--ipc", "--uts", "--cgroup", "--mount-proc", "true", check=False)
        if allowed.returncode != 0:
            self.skipTest(f"a systemd of its own needs name spaces: {allowed.stderr.strip()}")
        self.addCleanup(self.remove_control_groups)  # the last of all
        self.folder.chmod(0o755)
        self.server = f"127.0.0.1:{free_ports(1)[0]}"
        self.write_etc()
        self.start(ROOT / "tests/deploy/systemd-machine", BIN, self.folder)
        self.systemd = wait_for(self.pid_of_systemd, "systemd")
        wait_for(lambda: self.show("coordinator", "ActiveState") == "active", "the coordinator")

    def write_etc(self):
        """/etc/gossipgrad: the files of deploy/systemd, with addresses of this machine, and certificates."""
        etc = self.folder / "etc"
        etc.mkdir()
        for name in ("coordinator.env", "worker.env"):
            text = (ROOT / "deploy/systemd" / name).read_text()
            for placeholder, here in (("coordinator.example:7070", self.server), ("0.0.0.0:7070", self.server), ("0.0.0.0:7071", "127.0.0.1:0"),
                                      ("ADDRESS:0", "127.0.0.1:0"), ("--pin all", "--threads 1")):
                text = text.replace(placeholder, here)
            (etc / name).write_text(text)
        self.run_to_end("ggctl", "certs", "init", etc / "tls")
        for role in ("coordinator", "worker", "admin"):
            self.run_to_end("ggctl", "certs", "issue", etc / "tls", "--role", role, "--name", role)
        self.environment["GGCTL_TLS"] = str(etc / "tls/admin")

    @staticmethod
    def remove_control_groups():
        """Those that systemd has made; only empty ones can be removed."""
        for name in ("system.slice", "init.scope"):
            for group in pathlib.Path("/sys/fs/cgroup").glob(f"*/{name}"):
                subprocess.run(["find", str(group), "-depth", "-type", "d", "-exec", "rmdir", "{}", "+"], check=False, capture_output=True)

    def pid_of_systemd(self):
        return next((pid for pid, command in processes_with(self.token).items() if command.startswith("/lib/systemd/systemd --system")), None)

    def inside(self, *command, check=True):
        return self.run_to_end("nsenter", f"--target={self.systemd}", "--mount", "--pid", "--ipc", "--uts", "--cgroup", *command, check=check)

    def show(self, unit, field):
        return self.inside("systemctl", "show", "--value", f"--property={field}", f"gossipgrad-{unit}", check=False).stdout.strip()

    def log(self, unit):
        return self.inside("cat", f"/run/{unit}.log", check=False).stdout

    def test_a_job_is_trained_and_who_dies_is_started_again(self):
        self.run_to_end("ggctl", "--server", self.server, "submit", "-f", "small.yaml", "--watch")
        for unit in ("coordinator", "worker"):
            with self.subTest(unit):
                self.inside("systemctl", "kill", "--signal=KILL", f"gossipgrad-{unit}")
                wait_for(lambda unit=unit: self.show(unit, "NRestarts") == "1" and self.show(unit, "ActiveState") == "active",
                         f"the {unit} to be started again")
        self.run_to_end("ggctl", "--server", self.server, "submit", "-f", "small.yaml", "--name", "second", "--watch")

    def test_orders_to_end_are_no_failure(self):
        wait_for(lambda: "worker starts" in self.log("worker"), "the worker")
        self.inside("systemctl", "stop", "gossipgrad-worker", "gossipgrad-coordinator")
        for unit in ("coordinator", "worker"):
            self.assertEqual((self.show(unit, "ActiveState"), self.show(unit, "Result")), ("inactive", "success"), self.log(unit))

    def test_a_wrong_flag_is_not_tried_again(self):
        for unit in ("coordinator", "worker"):
            with self.subTest(unit):
                self.inside("sh", "-c", f"echo 'COORDINATOR={self.server}\nFLAGS=--listen nowhere' > /etc/gossipgrad/{unit}.env")
                self.inside("systemctl", "restart", f"gossipgrad-{unit}", check=False)
                wait_for(lambda unit=unit: self.show(unit, "ActiveState") == "failed", f"the {unit} to fail")
                self.assertEqual((self.show(unit, "ExecMainStatus"), self.show(unit, "NRestarts")), ("64", "0"))
