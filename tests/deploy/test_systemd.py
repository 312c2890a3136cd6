# SPDX-License-Identifier: Apache-2.0
"""The units of deploy/systemd under a real systemd, which is process 1 of name spaces of its own."""
import os
import pathlib
import re
import subprocess

from helpers import BIN, ROOT, DeployTest, processes_with, wait_for

GUIDE = ROOT / "deploy/systemd/README.md"
UNITS = sorted((ROOT / "deploy/systemd").glob("*.service"))


class Confinement(DeployTest):
    def test_no_unit_may_do_much(self):
        self.needs("systemd-analyze")
        for unit in UNITS:
            self.run_to_end("systemd-analyze", "security", "--offline=yes", "--threshold=30", "--no-pager", unit)

    def test_no_setting_of_the_worker_closes_devices(self):
        """ProtectClock= does so before systemd 252."""
        unit = (ROOT / "deploy/systemd/gossipgrad-worker.service").read_text()
        self.assertNotRegex(unit, r"(?m)^(ProtectClock|PrivateDevices|DeviceAllow|DevicePolicy)=")

    def test_the_template_is_the_worker_unit_with_a_gpu(self):
        plain, template = ({line for line in (ROOT / "deploy/systemd" / name).read_text().splitlines() if not line.startswith("#")}
                           for name in ("gossipgrad-worker.service", "gossipgrad-worker@.service"))
        self.assertEqual({re.match(r" *([\w-]+)", line)[1] for line in plain ^ template},
                         {"Description", "EnvironmentFile", "Environment", "gg-worker"})


class UnderSystemd(DeployTest):
    def setUp(self):
        self.needs("systemd-sysusers", "unshare", "nsenter", "ip")
        if os.getuid() != 0:
            self.skipTest("a systemd of its own needs root")
        if pathlib.Path("/run/systemd/system").exists():
            self.skipTest("this machine runs systemd, whose control groups a second one would take for its own")
        super().setUp()
        allowed = self.run_to_end("unshare", "--mount", "--pid", "--fork", "--ipc", "--uts", "--net", "--cgroup", "--mount-proc", "true", check=False)
        if allowed.returncode != 0:
            self.skipTest(f"a systemd of its own needs name spaces: {allowed.stderr.strip()}")
        self.addCleanup(self.remove_control_groups)  # the last of all
        self.folder.chmod(0o755)
        self.server = "127.0.0.1:7070"
        self.write_etc()
        self.start(ROOT / "tests/deploy/systemd-machine", BIN, self.folder)
        self.systemd = wait_for(self.pid_of_systemd, "systemd")
        wait_for(lambda: self.show("coordinator", "ActiveState") == "active", "the coordinator")

    def write_etc(self):
        """/etc/gossipgrad: the files of deploy/systemd, with only their two placeholders filled in, and certificates."""
        etc = self.folder / "etc"
        etc.mkdir()
        for name in ("coordinator.env", "worker.env", "worker-gpu.env"):
            text = (ROOT / "deploy/systemd" / name).read_text()
            (etc / name).write_text(text.replace("coordinator.example", "127.0.0.1").replace("ADDRESS", "127.0.0.1"))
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
        return self.run_to_end("nsenter", f"--target={self.systemd}", "--mount", "--pid", "--ipc", "--uts", "--net", "--cgroup", *command, check=check)

    def show(self, unit, field):
        return self.inside("systemctl", "show", "--value", f"--property={field}", f"gossipgrad-{unit}", check=False).stdout.strip()

    def log(self, unit):
        return self.inside("cat", f"/run/{unit}.log", check=False).stdout

    def submit(self, name, *settings, check=True):
        return self.run_to_end("nsenter", f"--target={self.systemd}", "--net", "ggctl", "--server", self.server, "submit", "-f", "small.yaml",
                               "--name", name, "--watch", *(f"--set={setting}" for setting in settings), check=check)

    def assert_refused(self, name, setting):
        ended = self.submit(name, setting, check=False)
        self.assertNotEqual(ended.returncode, 0)
        self.assertIn("is outside the directory that jobs may use", ended.stdout + ended.stderr)

    def restart_worker(self, script, *arguments):
        self.inside("sh", "-ec", f"{script}; systemctl daemon-reload; systemctl restart gossipgrad-worker", "sh", *arguments)

    def test_jobs_reach_neither_keys_nor_cache_nor_store(self):
        for name, path in (("keys", "/etc/gossipgrad/tls/worker"), ("cache", "/var/cache/gossipgrad"), ("store", "/var/lib/gossipgrad/coordinator")):
            self.assert_refused(name, f"model.output={path}/m.safetensors")
        self.assertNotIn("not cached", self.log("worker"))

    def test_settings_that_a_user_has_kept(self):
        self.restart_worker("echo 'FLAGS=--threads 1' >> /etc/gossipgrad/worker.env")
        self.assert_refused("without", "model.output=/var/cache/gossipgrad/m.safetensors")
        own = "/var/lib/gossipgrad/worker/own"
        self.restart_worker(f"install -d -o gossipgrad {own}; echo 'FLAGS=--threads 1 --job-files {own}' >> /etc/gossipgrad/worker.env")
        self.assert_refused("outside", "model.output=/var/lib/gossipgrad/worker/m.safetensors")
        self.submit("inside", f"model.output={own}/m.safetensors")

    def test_the_mounts_of_the_guide_bring_data_and_take_models(self):
        if not pathlib.Path("/usr/share/datasets/fashion-mnist").exists():
            self.skipTest("the data set is not installed: scripts/install-deps data")
        mounts = re.search(r"```ini\n(.*?)```", GUIDE.read_text(), re.DOTALL)[1]
        self.restart_worker('mount -t tmpfs tmpfs /mnt; install -d -o gossipgrad /mnt/checkpoints; '
                            'echo "$1" > /run/units/gossipgrad-worker.service.d/mounts.conf', mounts)
        self.submit("real", "data.format=idx", "data.path=/var/lib/gossipgrad/worker/data/fashion-mnist", "train.max_steps=2",
                    "model.output=/var/lib/gossipgrad/worker/checkpoints/m.safetensors")
        self.inside("test", "-s", "/mnt/checkpoints/m.safetensors")

    def test_the_wrapper_of_the_guide_keeps_the_keys_from_scripts(self):
        """The script never joins, so its job fails after it has written down what it can read."""
        self.needs("bwrap")
        guide = GUIDE.read_text().partition("## A sandbox for scripts")[2]
        wrapper, settings = (re.search(rf"```{kind}\n(.*?)```", guide, re.DOTALL)[1] for kind in ("sh", "ini"))
        files = ["/etc/passwd", "/etc/gossipgrad/tls/worker/tls.key", "/etc/gossipgrad/tls/coordinator/tls.key"]
        script = 'for file; do ! grep -qs . "$file" || echo "$file"; done >/var/lib/gossipgrad/worker/$0'
        self.inside("sh", "-ec", 'mount -t tmpfs -o mode=755 tmpfs /usr/local/sbin; cd /usr/local/sbin; printf %s "$1" >gg-sandbox; chmod 755 gg-sandbox; '
                    'echo "$2" >/run/units/gossipgrad-worker.service.d/scripts.conf', "sh", wrapper, settings)
        for name, flags, readable in (("bare", "--no-hide-keys", files), ("default", "", files[:1]),
                                      ("wrapped", "--script-wrapper /usr/local/sbin/gg-sandbox", files[:1])):
            self.restart_worker(f"echo 'FLAGS=--threads 1 --allow-scripts {flags}' >> /etc/gossipgrad/worker.env")
            self.run_to_end("nsenter", f"--target={self.systemd}", "--net", "ggctl", "--server", self.server, "submit", "--name", name, "--wait",
                            "--set=script.directory=/var/lib/gossipgrad/worker", "--", "sh", "-c", script, name, *files, check=False)
            self.assertEqual(self.inside("cat", f"/var/lib/gossipgrad/worker/{name}", check=False).stdout.split(), readable, self.log("worker"))

    def test_a_job_is_trained_and_who_dies_is_started_again(self):
        self.submit("first")
        for unit in ("coordinator", "worker"):
            with self.subTest(unit):
                self.inside("systemctl", "kill", "--signal=KILL", f"gossipgrad-{unit}")
                wait_for(lambda unit=unit: self.show(unit, "NRestarts") == "1" and self.show(unit, "ActiveState") == "active",
                         f"the {unit} to be started again")
        self.submit("second")

    def test_each_instance_of_the_template_shows_its_scripts_one_gpu(self):
        """The scripts never join, so their job fails once both have written down what they see."""
        self.inside("sh", "-ec", "cd /etc/gossipgrad; echo CUDA_VISIBLE_DEVICES=4,6 >>worker-gpu.env; "
                    "for n in 0 1; do echo GPU_FLAGS=--allow-scripts >worker-gpu-$n.env; done; "
                    "systemctl stop gossipgrad-worker; systemctl start gossipgrad-worker@0 gossipgrad-worker@1")
        script = 'touch "gpu-$CUDA_VISIBLE_DEVICES"; until [ "$(ls gpu-* | wc -l)" = 2 ]; do sleep 0.1; done'
        self.run_to_end("nsenter", f"--target={self.systemd}", "--net", "ggctl", "--server", self.server, "submit", "--name=gpus", "--wait",
                        "--timeout=60", "--set=workers.min=2", "--set=workers.max=2", "--set=script.directory=/var/lib/gossipgrad/worker",
                        "--", "sh", "-c", script, check=False)
        self.assertEqual(self.inside("sh", "-c", "cd /var/lib/gossipgrad/worker; echo gpu-*").stdout.split(), ["gpu-4", "gpu-6"])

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
