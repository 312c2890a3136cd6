# SPDX-License-Identifier: Apache-2.0
"""Machines that share only a switch: each has its own network namespace, host name, home directory and /mnt."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/cluster"))
from gg_machines import Network, ip, why_not  # noqa: E402

GUIDE = ROOT / "docs/rented-machines.md"
OBSTACLE = why_not()
HOME = "/mnt/home"


def until(condition, what, seconds=180):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.2)
    return result


def from_guide(part):
    """The one command of the guide, or of the page on mounted buckets, that contains `part`."""
    text = GUIDE.read_text() + (ROOT / "docs/deploying.md").read_text()
    (command,) = (line for line in re.findall(r"^    \w+\$ (.*)", text, re.MULTILINE) if part in line)
    return command


class Machine:
    def __init__(self, cloud, name):
        self.name, self.space, self.address = name, cloud.space(name), cloud.address[name]
        self.disk, self.log = cloud.directory / name, cloud.directory / f"{name}.log"
        self.home = self.disk / "home"
        self.home.mkdir(parents=True)
        self.env = {key: value for key, value in os.environ.items() if not key.startswith(("XDG_", "GGCTL_", "GLOO_"))}
        self.env.update(HOME=HOME, MKL_NUM_THREADS="1")  # all machines share the same cores
        self.env["GOSSIPGRAD_TRUST_NETWORK"] = "1"  # the switch stands for a private network too
        boot = f"mount --bind {self.disk} /mnt && mount -t tmpfs hidden {cloud.directory} && echo && exec sleep 1d"
        self.processes = [subprocess.Popen([*cloud.on(name), "sh", "-c", boot], stdout=subprocess.PIPE)]
        assert self.processes[0].stdout.readline()
        self.shell = ["nsenter", "-t", str(self.processes[0].pid), "-m", "-n", "-u", f"--wdns={HOME}", "bash", "-c"]

    def run(self, command, check=True):
        """Returns all that it prints."""
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run([*self.shell, command], env=self.env, text=True, timeout=600, **pipes)
        assert (done.returncode == 0) == check, f"{self.name}: exit status {done.returncode}: {done.stdout}"
        return done.stdout

    def start(self, command):
        with self.log.open("a") as log:
            self.processes.append(subprocess.Popen([*self.shell, command], env=self.env, stdout=log, stderr=log))
        return self.processes[-1]

    def await_log(self, pattern):
        return until(lambda: re.search(pattern, self.log.read_text()), f"{pattern} in {self.log}")

    def stored_bytes(self):
        """Counts all files of the home directory."""
        return sum(map(int, self.run("find -type f -printf '%s\\n' 2>/dev/null || true").split()))

    def power_off(self):
        """Without a word to anybody."""
        ip("-n", self.space, "link", "set", "eth0", "down")
        self.kill()

    def kill(self):
        while pids := subprocess.check_output(["ip", "netns", "pids", self.space]).split():
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
        for process in self.processes:
            process.wait()
        shutil.rmtree(self.disk, ignore_errors=True)


class Cloud(Network):
    def __init__(self, directory):
        super().__init__()
        self.directory, self.machines = directory, []

    def __exit__(self, *_):
        for machine in self.machines:
            machine.kill()
        super().__exit__()

    def rent(self, name, nat=None):
        """`nat`: the ports that its router forwards, from outside to inside."""
        public = f"203.0.113.{len(self.machines) + 1}"
        self._machine(name if nat is None else f"{name}-nat", public)
        if nat is not None:
            self._hide(name, nat)
            self.address[name] = public
        self.machines.append(Machine(self, name))
        return self.machines[-1]

    def _hide(self, name, ports):
        self._space(name)
        own, router, inside = self.space(name), self.space(f"{name}-nat"), f"192.168.{len(self.machines)}"
        ip("link", "add", "eth0", "netns", own, "type", "veth", "peer", "name", "lan", "netns", router)
        for space, device, host in ((router, "lan", 1), (own, "eth0", 2)):
            ip("-n", space, "address", "add", f"{inside}.{host}/24", "dev", device)
            ip("-n", space, "link", "set", device, "up")
        ip("-n", own, "link", "set", "lo", "up")
        ip("-n", own, "route", "add", "default", "via", f"{inside}.1")
        ip("netns", "exec", router, "sysctl", "net.ipv4.ip_forward=1")
        forwards = "".join(f"iifname eth0 tcp dport {a} dnat to {inside}.2:{b};" for a, b in ports.items())
        chains = "chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; };"
        chains += f"chain in {{ type nat hook prerouting priority -100; {forwards} }};"
        ip("netns", "exec", router, "nft", f"table ip nat {{ {chains} }}")

    def open(self):
        """The guide's first two steps."""
        self.server, self.laptop = self.rent("server"), self.rent("laptop")
        self.coordinator = self.server.start(from_guide("--state-dir"))
        self.server.await_log("to log in")
        ssh = f'ssh() {{ shift; {" ".join(self.server.shell)} "$*"; }}; '
        self.login = self.laptop.run(ssh + from_guide("ggctl login"))
        self.join = self.login.splitlines()[-1]
        (self.laptop.home / "project").mkdir()
        for script in ("spirals.py", "plain_ddp.py"):
            shutil.copy(ROOT / "examples/pytorch" / script, self.laptop.home / "project")

    def restart_coordinator(self):
        self.coordinator.kill()
        self.coordinator.wait()
        self.coordinator = self.server.start(from_guide("--state-dir"))

    def add_worker(self, name, flags="", nat=None, set_up="true"):
        machine = self.rent(name, nat)
        machine.run(set_up)
        machine.worker = machine.start(f"{self.join} {flags.format(public=machine.address)}")
        machine.await_log("registered")
        return machine

    def status(self, job):
        return json.loads(self.laptop.run(f"ggctl get job {job} -o json"))["items"][0]["status"]

    def events(self, job, *reasons):
        return [event["message"] for event in self.status(job)["events"] if event["reason"] in reasons]
