# SPDX-License-Identifier: Apache-2.0
"""Makes hosts out of network namespaces, and connects them. It needs root and iproute2.

No device appears in the machine's own namespace. A namespace's name holds the id of the process
that made it, so the next run can remove what a killed run has left.
"""

import contextlib
import ctypes
import fcntl
import os
import re
import shutil
import struct
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Self, TextIO

from . import processes

PREFIX = "gg-net"
SUBNET = "10.213.77"
SWITCH = "switch"
# The token bucket holds one tick of the kernel's clock: with less, tbf cannot reach its rate.
BURST_SECONDS = 0.004
LEAST_BURST = 64_000  # bytes; one packet as TCP hands it down
QUEUE_MS = 100  # as in a switch that buffers about one message
CLONE_NEWNET = 0x40000000
# linux/if_tun.h
TUNSETIFF = 0x400454CA
TUNSETOFFLOAD = 0x400454D0
IP_PACKETS = 0x1001  # IFF_TUN | IFF_NO_PI
ETHERNET_FRAMES = 0x5002  # IFF_TAP | IFF_NO_PI | IFF_VNET_HDR
TCP_OFFLOADS = 0x3  # TUN_F_CSUM | TUN_F_TSO4

Host = str | int


class Unavailable(Exception):
    """This machine lacks something; the text says what."""


def _run(*command: object) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, text=True, capture_output=True)
    if done.returncode != 0:
        raise Unavailable(f"`{' '.join(words)}` failed: {done.stderr.strip() or done.returncode}")
    return done.stdout


def ip(*arguments: object) -> str:
    return _run("ip", *arguments)


def why_not() -> str | None:
    """Returns the reason why this machine cannot make a Network, or None if it can."""
    if os.geteuid() != 0 or not all(map(shutil.which, ("ip", "tc", "unshare"))):
        return "network namespaces need root, and the programs ip, tc (iproute2) and unshare"
    try:
        Network().close()
    except Unavailable as error:
        return f"no network namespaces here: {error}"
    return None


def check() -> None:
    """Raises Unavailable if this machine cannot make a Network."""
    if reason := why_not():
        raise Unavailable(reason)


def _remove(space: str) -> None:
    with contextlib.suppress(Unavailable):  # another run may have removed it
        ip("netns", "del", space)


def _enter(space: TextIO) -> None:
    if processes.LIBC.setns(space.fileno(), CLONE_NEWNET) != 0:
        raise Unavailable(f"cannot enter the namespace {space.name}: {os.strerror(ctypes.get_errno())}")


class Namespaces:
    """Owns a namespace for each host; a subclass connects them. Use it as a context."""

    def __init__(self) -> None:
        self.address: dict[Host, str] = {}
        self._prefix = f"{PREFIX}-{os.getpid()}-{uuid.uuid4().hex[:6]}"
        self._cleanup = contextlib.ExitStack()
        for space, owner in re.findall(rf"^({PREFIX}-(\d+)-\S+)", ip("netns", "list"), re.MULTILINE):
            if not Path("/proc", owner).exists():
                _remove(space)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._cleanup.close()

    def space(self, host: Host) -> str:
        """Returns the name of the host's namespace."""
        return f"{self._prefix}-{host}"

    def inside(self, host: Host) -> list[str]:
        """Returns the start of a command line that runs a program in the host's namespace."""
        return ["ip", "netns", "exec", self.space(host)]

    def on(self, host: Host) -> list[str]:
        """Does what inside() does, and also gives the program `host` as its host name."""
        set_name = 'echo "$0" > /proc/sys/kernel/hostname && exec "$@"'
        return [*self.inside(host), "unshare", "--uts", "sh", "-c", set_name, str(host)]

    @contextlib.contextmanager
    def within(self, host: Host) -> Iterator[None]:
        """Moves this thread into the host's namespace, so that its new sockets are the host's."""
        with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{self.space(host)}") as other:
            _enter(other)
            try:
                yield
            finally:
                _enter(own)

    def _space(self, host: Host) -> None:
        """Makes the host's namespace, with only a loopback device."""
        ip("netns", "add", self.space(host))
        self._cleanup.callback(_remove, self.space(host))
        ip("-n", self.space(host), "link", "set", "lo", "up")

    def _bring_up(self, host: Host, address: str | None = None) -> None:
        """Gives the host's eth0 an address. By default the nth host gets SUBNET.n."""
        self.address[host] = address or f"{SUBNET}.{len(self.address) + 1}"
        ip("-n", self.space(host), "address", "add", f"{self.address[host]}/24", "dev", "eth0")
        ip("-n", self.space(host), "link", "set", "eth0", "up")

    def _open_tun(self, host: Host, device: str, kind: int) -> int:
        """Makes a device on the host, and returns the descriptor that carries its traffic."""
        try:
            with self.within(host):
                descriptor = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
                self._cleanup.callback(os.close, descriptor)
                fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", device.encode(), kind))
                if kind == ETHERNET_FRAMES:
                    fcntl.ioctl(descriptor, TUNSETOFFLOAD, TCP_OFFLOADS)
        except OSError as error:
            raise Unavailable(f"a link with delays or faults needs /dev/net/tun: {error}") from None
        return descriptor


class Network(Namespaces):
    """Connects hosts to one switch, which is a bridge in a namespace of its own."""

    def __init__(self, *hosts: Host) -> None:
        super().__init__()
        self._ports: dict[Host, str] = {}  # the switch's device for each host
        self._filtered: set[Host] = set()
        try:
            self._build(*hosts)
        except BaseException:
            self.close()
            raise

    def _build(self, *hosts: Host) -> None:
        self._space(SWITCH)
        ip("-n", self.space(SWITCH), "link", "add", "bridge0", "up", "type", "bridge")
        for host in hosts:
            self._machine(host)

    def _machine(self, host: Host, address: str | None = None) -> None:
        """Adds a host and connects it to the switch."""
        self._space(host)
        self._ports[host] = f"port{len(self._ports)}"
        self._add_link(host)
        ip("-n", self.space(SWITCH), "link", "set", self._ports[host], "master", "bridge0", "up")
        self._bring_up(host, address)

    def _add_link(self, host: Host) -> None:
        peer = ("peer", "name", "eth0", "netns", self.space(host))
        ip("-n", self.space(SWITCH), "link", "add", self._ports[host], "type", "veth", *peer)

    def _throttle(self, host: Host, device: str, mbit: float, burst: int | str, queue_ms: int) -> None:
        bucket = ("tbf", "rate", f"{mbit}mbit", "burst", burst, "latency", f"{queue_ms}ms")
        _run("tc", "-n", self.space(host), "qdisc", "replace", "dev", device, "root", *bucket)

    def limit(self, host: Host, mbit: float, burst: str = "128k") -> None:
        """Limits the rate at which the host sends."""
        self._throttle(host, "eth0", mbit, burst, queue_ms=50)

    def cut(self, sender: Host, receiver: Host) -> None:
        """Silently drops the sender's packets to the receiver, so that the two cannot connect."""
        space = self.space(receiver)
        if receiver not in self._filtered:  # by default, local delivery comes before any other rule
            ip("-n", space, "rule", "add", "pref", 10, "lookup", "local")
            ip("-n", space, "rule", "del", "pref", 0)
            self._filtered.add(receiver)
        ip("-n", space, "rule", "add", "pref", 5, "iif", "eth0", "from", self.address[sender], "blackhole")


class ShapedNetwork(Network):
    """Connects hosts 0, 1, ... for a benchmark. Host 0's link is neither limited nor delayed.

    `round_trip_ms` applies between any two other hosts, and needs gg-bench-delay as `delay_line`.
    """

    def __init__(self, hosts: int, round_trip_ms: float = 0, delay_line: Path | None = None) -> None:
        self.hosts = hosts
        self._round_trip_ms = round_trip_ms
        self._delay_line = delay_line
        self._taps: list[int] = []
        super().__init__(*range(hosts))

    def _build(self, *hosts: Host) -> None:
        super()._build(*hosts)
        if not self._taps:
            return
        microseconds = round(self._round_trip_ms * 1000 / 4)  # a round trip passes two links twice
        try:
            delay_line = processes.start([self._delay_line, microseconds, *self._taps], pass_fds=self._taps)
        except OSError as error:
            raise Unavailable(f"cannot start the delay line: {error}; build gg-bench-delay") from None
        self._cleanup.callback(processes.end, [delay_line])

    def _link_ends(self, host: Host) -> list[tuple[Host, str]]:
        return [(host, "eth0"), (SWITCH, self._ports[host])]

    def _add_link(self, host: Host) -> None:
        if self._round_trip_ms and host != 0:
            self._taps += [self._open_tun(end, device, ETHERNET_FRAMES) for end, device in self._link_ends(host)]
        else:
            super()._add_link(host)

    def shape_all(self, mbit: float, least_burst: int = LEAST_BURST, queue_ms: int = QUEUE_MS) -> None:
        """Limits every link but host 0's, in both directions."""
        burst = max(least_burst, int(mbit * 1e6 / 8 * BURST_SECONDS))
        for host in range(1, self.hosts):
            for end, device in self._link_ends(host):
                self._throttle(end, device, mbit, burst, queue_ms)

    def set_congestion_control(self, algorithm: str) -> None:
        """Sets the algorithm for the new connections of all hosts."""
        for host in range(self.hosts):
            ip("-n", self.space(host), "route", "replace", f"{SUBNET}.0/24", "dev", "eth0", "congctl", algorithm)

    def set_mtu(self, mtu: int) -> None:
        for host in range(self.hosts):
            for end, device in self._link_ends(host):
                ip("-n", self.space(end), "link", "set", device, "mtu", mtu)

    def opened_connections(self, host: int) -> int:
        """Returns how many TCP connections the host has dialled."""
        with self.within(host), open("/proc/thread-self/net/snmp") as counters:
            names, values = (line.split() for line in counters if line.startswith("Tcp:"))
        return int(values[names.index("ActiveOpens")])
