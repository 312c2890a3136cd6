# SPDX-License-Identifier: Apache-2.0
"""A star of network namespaces: a bridge in one of its own, and a host at the end of each veth pair.

Everything is named gg-shaped-PID-..., and what a killed run left is removed by the next one.
"""
import contextlib
import ctypes
import fcntl
import os
import re
import struct
import subprocess

import processes

PREFIX = "gg-shaped"
SUBNET = "10.119.0"
# The bucket holds what passes in 4 ms, one tick of the kernel's clock: with less tbf cannot reach its rate. Behind it 100 ms wait
# before anything is dropped, as in a switch with a buffer of about a message.
BURST_SECONDS = 0.004
QUEUE_MS = 100
LEAST_BURST = 64_000  # one packet as TCP hands it down
CLONE_NEWNET = 0x40000000
# linux/if_tun.h
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x2, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2


class Unavailable(Exception):
    """This machine cannot do it; the text says what is missing."""


def tool(*command):
    done = subprocess.run(command, text=True, capture_output=True)
    if done.returncode != 0:
        raise Unavailable(f"`{' '.join(command)}` failed: {done.stderr.strip() or done.returncode}")
    return done.stdout


def check():
    if os.geteuid() != 0:
        raise Unavailable("network namespaces need root: run scripts/bench shaped as root")
    for name in ("ip", "tc"):
        try:
            subprocess.run([name, "-V"], capture_output=True, check=True)
        except (OSError, subprocess.CalledProcessError):
            raise Unavailable(f"`{name}` is missing: install iproute2") from None


def remove_abandoned():
    for line in tool("ip", "netns", "list").splitlines():
        name = line.split(" ")[0]
        match = re.fullmatch(PREFIX + r"-(\d+)-\w+", name)
        if match and not os.path.exists(f"/proc/{match[1]}"):
            subprocess.run(["ip", "netns", "del", name], capture_output=True)


def enter(namespace):
    if processes.LIBC.setns(namespace.fileno(), CLONE_NEWNET) != 0:
        raise Unavailable(f"cannot enter the namespace {namespace.name}: {os.strerror(ctypes.get_errno())}")


class Net:
    """with Net(3) as net: hosts 0, 1, 2, of which `net.inside(i)` is the beginning of a command line in host i.
    With `round_trip_ms` between any two hosts but the first, their packets pass through `delay_line`, the path of gg-bench-delay."""

    def __init__(self, hosts, round_trip_ms=0, delay_line=None):
        self.hosts, self.round_trip_ms, self.delay_line = hosts, round_trip_ms, delay_line
        self.taps, self.children = [], []
        self.made = []

    def name(self, host):
        return f"{PREFIX}-{os.getpid()}-{'bridge' if host is None else f'h{host}'}"

    def address(self, host):
        return f"{SUBNET}.{host + 1}"

    def inside(self, host):
        return ["ip", "netns", "exec", self.name(host)]

    @contextlib.contextmanager
    def within(self, host):
        """Meanwhile the sockets that this thread opens are the host's."""
        with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{self.name(host)}") as other:
            enter(other)
            try:
                yield
            finally:
                enter(own)

    def make(self, host):
        name = self.name(host)
        tool("ip", "netns", "add", name)
        self.made.append(name)
        tool("ip", "-n", name, "link", "set", "lo", "up")
        return name

    def make_tap(self, host, device):
        try:
            with self.within(host):
                self.taps.append(os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK))
                fcntl.ioctl(self.taps[-1], TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR))
                fcntl.ioctl(self.taps[-1], TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
        except OSError as error:
            raise Unavailable(f"a link with a delay needs /dev/net/tun: {error}") from None

    def start_delay_line(self):
        microseconds = round(self.round_trip_ms * 1000 / 4)  # a round trip passes two links twice
        try:
            self.children.append(processes.start([str(self.delay_line), str(microseconds), *map(str, self.taps)], pass_fds=self.taps))
        except OSError as error:
            raise Unavailable(f"cannot start the delay line: {error}; build gg-bench-delay") from None

    def __enter__(self):
        try:
            remove_abandoned()
            bridge = self.make(None)
            tool("ip", "-n", bridge, "link", "add", "br0", "type", "bridge")
            tool("ip", "-n", bridge, "link", "set", "br0", "up")
            for host in range(self.hosts):
                name = self.make(host)
                # Both ends are made where they belong: nothing ever appears in the machine's own namespace.
                if self.round_trip_ms and host > 0:
                    self.make_tap(host, "eth0")
                    self.make_tap(None, f"to{host}")
                else:
                    tool("ip", "-n", bridge, "link", "add", f"to{host}", "type", "veth", "peer", "name", "eth0", "netns", name)
                tool("ip", "-n", bridge, "link", "set", f"to{host}", "master", "br0", "up")
                tool("ip", "-n", name, "address", "add", f"{self.address(host)}/24", "dev", "eth0")
                tool("ip", "-n", name, "link", "set", "eth0", "up")
            if self.taps:
                self.start_delay_line()
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, *_):
        self.remove()

    def remove(self):
        processes.end(self.children)
        while self.taps:
            os.close(self.taps.pop())
        while self.made:
            subprocess.run(["ip", "netns", "del", self.made.pop()], capture_output=True)

    def shape(self, host, mbit, least_burst=LEAST_BURST, queue_ms=QUEUE_MS):
        """Limits the link of a host in both directions."""
        burst = max(least_burst, int(mbit * 1e6 / 8 * BURST_SECONDS))
        for namespace, device in ((self.name(host), "eth0"), (self.name(None), f"to{host}")):
            tool("tc", "-n", namespace, "qdisc", "replace", "dev", device, "root", "tbf", "rate", f"{mbit}mbit", "burst", str(burst),
                 "latency", f"{queue_ms}ms")

    def sent_bytes(self, host):
        """All that the host has sent over its link, with headers."""
        return int(tool(*self.inside(host), "cat", "/sys/class/net/eth0/statistics/tx_bytes"))

    def opened_connections(self, host):
        """How many TCP connections the host has dialled."""
        with self.within(host), open("/proc/thread-self/net/snmp") as counters:
            names, values = (line.split() for line in counters if line.startswith("Tcp:"))
        return int(values[names.index("ActiveOpens")])

    def set_congestion_control(self, algorithm):
        """For new connections of all hosts, whatever the machine's default is."""
        for host in range(self.hosts):
            tool("ip", "-n", self.name(host), "route", "replace", f"{SUBNET}.0/24", "dev", "eth0", "congctl", algorithm)

    def set_mtu(self, mtu):
        for host in range(self.hosts):
            for namespace, device in ((self.name(host), "eth0"), (self.name(None), f"to{host}")):
                tool("ip", "-n", namespace, "link", "set", device, "mtu", str(mtu))

    def shape_all(self, mbit, *bucket):
        """The links of all hosts but the first."""
        for host in range(1, self.hosts):
            self.shape(host, mbit, *bucket)
