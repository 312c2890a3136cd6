# SPDX-License-Identifier: Apache-2.0
"""The cluster of docs/rented-machines.md on loopback. Each machine and each user has a home directory of its own."""

import json
import re
import subprocess

from gg_cluster import BIN
from gg_daemons import wait_for
from harness.cluster import Cluster


class Team(Cluster):
    def __init__(self, directory):
        super().__init__(BIN, directory)
        shared = re.compile("AWS_|XDG_|GGCTL_|GOSSIPGRAD_CACHE_DIR")
        self.environment = {key: value for key, value in self.environment.items() if not shared.match(key)}
        self.state = directory / "state"
        self.project = directory / "project"
        self.project.mkdir()
        self.coordinator_variables = {}

    def security_flags(self, role):
        return []

    def home(self, name):
        (self.directory / name).mkdir(exist_ok=True)
        return {"HOME": str(self.directory / name), "USER": name, "MACHINE": name}

    def serve(self, *flags):
        places = ("--listen", self.grpc or "127.0.0.1:0", "--http-listen", "127.0.0.1:0", "--state-dir", self.state)
        flags = (*places, "--settle-seconds", 0.2, *flags)
        self.spawn_daemon("gg-coordinator", "coordinator", *flags, variables=self.coordinator_variables)
        self.grpc = self.addresses("coordinator")["grpc"]

    def open(self, *flags):
        self.serve(*flags)
        wait_for((self.state / "login").exists, "the login")
        self.ggctl("login", (self.state / "login").read_text())
        self.token = self.ggctl("join-command", "--token-only").strip()

    def ggctl(self, *arguments, user="admin", code=0):
        """Returns the standard output after a success, and both streams after a failure."""
        command = list(map(str, (self.ggctl_path, *arguments)))
        environment = self.environment | self.home(user)
        done = subprocess.run(command, env=environment, cwd=self.directory, capture_output=True, text=True, timeout=180)
        assert code in (None, done.returncode), f"exit status {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr * (done.returncode != 0)

    def add_user(self, name, role="submit"):
        self.ggctl("login", self.ggctl("join-command", "--role", role, "--token-only"), user=name)

    def boot(self, name, *flags, machine=None):
        self.log_of(name).write_text("")
        variables = self.home(machine or name) | {"GOSSIPGRAD_JOIN": self.token}
        flags = ("--allow-scripts", "--listen", "127.0.0.1:0", "--threads", 1, *flags)
        return self.spawn_daemon("gg-worker", name, *flags, variables=variables)

    def add_worker(self, name, *flags, machine=None):
        """Returns the worker's id once it has registered."""
        self.boot(name, *flags, machine=machine)
        wait_for(lambda: "gg-worker: registered" in self.log_of(name).read_text(), f"{name} to register")
        return re.search(r"worker=(\S+)", self.log_of(name).read_text())[1]

    def kill(self, name):
        self.process_of[name].kill()
        self.process_of[name].wait()

    def submit(self, name, command, *flags, user="admin", code=0, **fields):
        sets = [word for key, value in fields.items() for word in ("--set", f"{key.replace('__', '.')}={value}")]
        words = ("--name", name, "--upload", self.project, *flags, *sets, "--", *command)
        return self.ggctl("submit", *words, user=user, code=code)

    def shell(self, name, text, *flags, **options):
        """Submits a shell script as a DDP program, which saves the import of torch."""
        (self.project / f"{name}.sh").write_text(text)
        return self.submit(name, ["sh", f"{name}.sh"], "--ddp", *flags, **options)

    def status(self, job):
        return json.loads(self.ggctl("describe", "job", job, "-o", "json"))["status"]

    def events(self, job, reason):
        return [event["message"] for event in self.status(job)["events"] if event["reason"] == reason]

    def await_log(self, job, pattern):
        return wait_for(lambda: re.search(pattern, self.ggctl("logs", job, code=None)), pattern, every=0.3)
