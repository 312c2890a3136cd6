# SPDX-License-Identifier: Apache-2.0
"""Daemons on machines of their own: each in a network namespace with a name and an address, all on one switch. Needs root."""
import os
import shutil
import subprocess
import uuid

from gg_daemons import Daemons

SUBNET = "10.213.77"


def ip(*arguments):
    subprocess.run(["ip", *map(str, arguments)], check=True, capture_output=True, text=True)


def why_not():
    """Why there can be no such machines here; None when there can."""
    if os.geteuid() != 0 or not shutil.which("ip") or not shutil.which("unshare"):
        return "network namespaces need root, and the programs ip and unshare"
    probe = f"gg-{uuid.uuid4().hex[:8]}"
    try:
        ip("netns", "add", probe)
        try:
            ip("-n", probe, "link", "add", "gg0", "type", "bridge")
        finally:
            ip("netns", "del", probe)
    except subprocess.CalledProcessError as error:
        return f"no network namespaces here: {error.stderr.strip()}"
    return None


class Network:
    """Machines by name. Use as a context; nothing is left behind."""

    def __init__(self, *names):
        self.token = uuid.uuid4().hex[:6]
        self.address, self.cut_off = {}, set()
        self.spaces = []
        self._space("switch")
        ip("-n", self.space("switch"), "link", "add", "bridge0", "type", "bridge")
        ip("-n", self.space("switch"), "link", "set", "bridge0", "up")
        for number, name in enumerate(names, 1):
            self._machine(name, f"{SUBNET}.{number}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for space in self.spaces:
            subprocess.run(["ip", "netns", "del", space], check=False, capture_output=True)

    def space(self, name):
        return f"gg-{self.token}-{name}"

    def _space(self, name):
        ip("netns", "add", self.space(name))
        self.spaces.append(self.space(name))

    def _machine(self, name, address):
        self._space(name)
        own, switch = self.space(name), self.space("switch")
        ip("link", "add", "eth0", "netns", own, "type", "veth", "peer", "name", name, "netns", switch)
        ip("-n", switch, "link", "set", name, "master", "bridge0", "up")
        ip("-n", own, "address", "add", f"{address}/24", "dev", "eth0")
        ip("-n", own, "link", "set", "lo", "up")
        ip("-n", own, "link", "set", "eth0", "up")
        self.address[name] = address

    def cut(self, one, other):
        """From now on nothing that `one` sends arrives at `other`, and nobody is told: no connection between them can be made."""
        space = self.space(other)
        if other not in self.cut_off:  # the kernel looks for local addresses first, unless it is told to do it later
            ip("-n", space, "rule", "add", "pref", 10, "lookup", "local")
            ip("-n", space, "rule", "del", "pref", 0)
            self.cut_off.add(other)
        ip("-n", space, "rule", "add", "pref", 5, "iif", "eth0", "from", self.address[one], "blackhole")

    def limit(self, name, mbit, burst="128k"):
        """What that machine sends."""
        subprocess.run(["tc", "-n", self.space(name), "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", f"{mbit}mbit",
                        "burst", burst, "latency", "50ms"], check=True, capture_output=True)

    def on(self, name):
        """What starts a program on that machine."""
        return ["ip", "netns", "exec", self.space(name), "unshare", "--uts", "sh", "-c",
                'echo "$0" > /proc/sys/kernel/hostname && exec "$@"', name]


class Machines(Daemons):
    """The coordinator runs on machine `c`, and so does ggctl; worker w0 on `w0` and so on."""

    def __init__(self, network, worker_flags, coordinator_flags=("--insecure-network",)):
        self.network = network
        self.listen = f"{network.address['c']}:0"
        super().__init__(len(worker_flags), *coordinator_flags, worker_flags=worker_flags)

    def place(self, name):
        return self.network.on(name)
