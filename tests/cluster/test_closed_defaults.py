# SPDX-License-Identifier: Apache-2.0
"""With TLS and default settings, a cluster gives nothing to other machines, other users or its scripts."""

import ctypes
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from gg_daemons import wait_for
from gg_machines import Network, ip, why_not
from test_unattended import FAILED, TeamTest

WHY_NOT = why_not()
NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
# These exist only inside a test's own network namespace, which has no route to anywhere.
PUBLIC = ("203.0.113.1", "203.0.113.2")
PRIVATE = ("10.213.0.1", "100.64.0.2")
PRINT_STATUS = """
import http.client, sys
connection = http.client.HTTPConnection(sys.argv[1], timeout=30)
connection.request("GET", sys.argv[2])
print(connection.getresponse().status)
"""


def status_of(address, path, *launcher):
    command = [*launcher, sys.executable, "-c", PRINT_STATUS, address, path]
    return int(subprocess.check_output(command, cwd="/"))


def succeeds(*command):
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def landlock_version():
    create_ruleset, ask_version = 444, 1
    return ctypes.CDLL(None).syscall(create_ruleset, None, ctypes.c_size_t(0), ask_version)


@unittest.skipIf(WHY_NOT, WHY_NOT)
class Ports(TeamTest):
    def setUp(self):
        super().setUp()
        network = self.enterContext(Network("host"))
        for address in (*PUBLIC, *PRIVATE):
            ip("-n", network.space("host"), "address", "add", f"{address}/32", "dev", "eth0")
        self.enterContext(network.within("host"))

    def test_metrics_answer_only_on_loopback_unless_they_are_public(self):
        team = self.open()
        for name, more, from_outside in (("closed", (), 403), ("open", ("--public-metrics",), 200)):
            flags = ("--http-listen", "0.0.0.0:0", *more)
            team.add_worker(name, *flags)
            places = ("--listen", "127.0.0.1:0", "--state-dir", self.folder / f"{name}-state")
            team.spawn_daemon("gg-coordinator", f"{name}-coordinator", *places, *flags)
            for daemon in (name, f"{name}-coordinator"):
                port = team.addresses(daemon)["http"].rpartition(":")[2]
                self.assertEqual(status_of(f"127.0.0.1:{port}", "/metrics"), 200)
                self.assertEqual(status_of(f"{PRIVATE[0]}:{port}", "/metrics"), from_outside)
                self.assertEqual(status_of(f"{PRIVATE[0]}:{port}", "/livez"), 200)

    def test_the_page_of_ggctl_serves_only_its_user(self):
        team = self.open()
        for name, listen in (("ui4", "127.0.0.1:0"), ("ui6", "[::1]:0")):
            if name == "ui6" and not os.path.exists("/proc/net/tcp6"):
                self.skipTest("this kernel has no IPv6")
            team.spawn(name, team.ggctl_path, "ui", "--listen", listen, variables=team.home("admin"))
            log = team.log_of(name)
            address = wait_for(lambda log=log: re.search(r"http://([][\d.:]+)", log.read_text()), "the page")[1]
            self.assertEqual(status_of(address, "/api/v1/jobs"), 200)
            self.assertEqual(status_of(address, "/api/v1/jobs", *AS_NOBODY), 403)

    def test_a_ddp_program_stays_off_public_addresses(self):
        team = self.open()

        def join_at(addresses, **more):
            for name, address in zip(("box1", "box2"), addresses, strict=True):
                if name in team.process_of:
                    team.kill(name)
                variables = team.home(name) | {"GOSSIPGRAD_JOIN": team.token} | more
                flags = ("--allow-scripts", "--listen", f"{address}:0", "--threads", 1)
                team.log_of(name).write_text("")
                team.spawn_daemon("gg-worker", name, *flags, variables=variables)
                wait_for(lambda name=name: "gg-worker: registered" in team.log_of(name).read_text(), name)

        join_at(PUBLIC)
        mark = self.folder / "started"
        said = team.shell("refused", f"touch {mark}", "--workers", 2, "--wait", code=FAILED)
        self.assertRegex(" ".join(said.split()), "public address 203.0.113.1.*GOSSIPGRAD_TRUST_NETWORK=1")
        self.assertFalse(mark.exists())
        team.shell("alone", "true", "--wait")
        team.shell("trusted", "true", "--workers", 2, "--wait", script__env__GOSSIPGRAD_TRUST_NETWORK=1)
        join_at(PUBLIC, GOSSIPGRAD_TRUST_NETWORK="1")
        team.shell("trusted-by-workers", "true", "--workers", 2, "--wait")
        join_at(PRIVATE)
        team.shell("private", "true", "--workers", 2, "--wait")


class Credentials(TeamTest):
    def test_credentials_become_secrets_and_settings_stay(self):
        team = self.open()
        team.environment["HF_TOKEN"] = "made-up-in-shell"
        (team.project / "job.sh").write_text(
            'echo "$1 $HEADER $WANDB_API_KEY $DB_PASSWORD $MAX_TOKENS" | tee /dev/stderr | tr a-z A-Z'
        )
        (self.folder / "job.yaml").write_text("""\
apiVersion: gossipgrad.dev/v1
kind: TrainingJob
metadata: {name: job}
spec:
  script:
    ddp: true
    command: [sh, job.sh, "--token=$HF_TOKEN"]
    env:
      HEADER: Bearer $HF_TOKEN
      WANDB_API_KEY: made-up-in-file
      DB_PASSWORD: made-up
      MAX_TOKENS: "100000000"
      TOKENIZERS_PARALLELISM: "false"
      IMAGE_TOKEN: <|image_pad|>
""")
        apply = ("apply", "-f", "job.yaml", "--upload", team.project)
        team.ggctl(*apply)
        self.assertIn("unchanged", team.ggctl(*apply))
        team.add_worker("box1")
        team.ggctl("wait", "job")
        values = "--TOKEN=MADE-UP-IN-SHELL BEARER MADE-UP-IN-SHELL MADE-UP-IN-FILE MADE-UP 100000000"
        self.assertIn(values, team.ggctl("logs", "job"))
        self.assertIn("--token=*** *** *** *** 100000000", team.ggctl("logs", "job"))
        stored = team.ggctl("get", "job", "job", "-o", "json")
        self.assertNotIn("made-up", stored)
        for setting in ("100000000", "TOKENIZERS_PARALLELISM", "<|image_pad|>"):
            self.assertIn(setting, stored)
        self.assertIn("export it", team.ggctl("restart", "job", "--from-checkpoint", "none", code=None))
        team.environment |= {"WANDB_API_KEY": "made-up-in-file", "DB_PASSWORD": "made-up"}
        team.ggctl("restart", "job", "--from-checkpoint", "none", "--wait")
        self.assertIn(values, team.ggctl("logs", "job"))
        files = filter(os.path.isfile, self.folder.rglob("*"))
        self.assertEqual([file for file in files if b"made-up-in-shell" in file.read_bytes()], [])


@unittest.skipUnless(os.geteuid() == 0, "only root can start workers as other users")
class Keys(TeamTest):
    def setUp(self):
        super().setUp()
        self.folder.chmod(0o755)
        self.team = self.open()

    def keys_read(self, name, keys):
        """Runs a script that does ordinary work with files, and returns the keys that it could read."""
        text = f"""
            set -e
            for key in {" ".join(map(str, keys))}; do ! grep -qs 'PRIVATE KEY' $key || echo read:$key; done
            mkdir -p $HOME/{name}/a $HOME/{name}/b; cd $HOME/{name}; echo new >a/file
            {sys.executable} -c 'import os; os.rename("a/file", "b/file"); os.link("b/file", "a/link")'
            cat a/link /etc/passwd /proc/self/status; head -c1 /dev/urandom >/dev/null"""
        self.team.shell(name, text, "--wait")
        return re.findall(r"read:(\S+)", self.team.ggctl("logs", name))

    def add_worker_of_nobody(self, *flags, **variables):
        home = self.team.home("box")
        os.chown(home["HOME"], NOBODY, NOBODY)
        # Another user may be unable to reach the build directory.
        program = shutil.copy(self.team.bin_dir / "gg-worker", self.folder)
        flags = ("--allow-scripts", "--listen", "127.0.0.1:0", "--threads", 1, *flags)
        self.team.spawn("box", *AS_NOBODY, program, *flags, cwd=home["HOME"], variables=home | variables)
        wait_for(lambda: "gg-worker: registered" in self.team.log_of("box").read_text(), "the worker")

    def test_root_hides_its_keys_unless_it_is_told_not_to(self):
        if not succeeds("unshare", "--mount", "true"):
            self.skipTest("this system allows no mount namespaces")
        self.team.add_worker("box", machine="admin")
        keys = sorted(map(str, self.folder.glob("admin/.local/**/tls.key")))
        self.assertEqual(len(keys), 2)  # The worker's, and that of the login.
        self.assertEqual(self.keys_read("hidden", keys), [])
        self.team.kill("box")
        self.team.add_worker("box", "--no-hide-keys", machine="admin")
        self.assertEqual(self.keys_read("shown", keys), keys)

    def test_a_user_hides_a_key_in_the_home_directory(self):
        if not succeeds(*AS_NOBODY, "unshare", "--map-root-user", "--mount", "true"):
            self.skipTest("this system allows users no namespaces")
        self.add_worker_of_nobody(GOSSIPGRAD_JOIN=self.team.token)
        (key,) = self.folder.glob("box/.local/**/tls.key")
        self.assertEqual(self.keys_read("job", [key]), [])

    def test_landlock_hides_keys_in_a_directory_of_the_system(self):
        if landlock_version() < 2:
            self.skipTest("this kernel has no Landlock that allows renames")
        certs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/run")))
        shutil.copytree(self.team.state / "certs", certs, dirs_exist_ok=True)
        for role in ("worker", "submit"):
            self.team.ggctl("certs", "issue", certs, "--role", role, "--name", role)
        subprocess.run(["chmod", "-R", "a+rX", certs], check=True)
        self.add_worker_of_nobody("--tls", certs / "worker", "--coordinator", self.team.grpc)
        keys = [certs / "worker/tls.key", certs / "submit/tls.key", certs / "ca.key"]
        self.assertTrue(succeeds(*AS_NOBODY, "cat", *keys))
        self.assertEqual(self.keys_read("job", keys), [])
