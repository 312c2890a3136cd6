# SPDX-License-Identifier: Apache-2.0
"""Machines of their own for the daemons: a network namespace each, and between them a switch that is ours. It loses, delays, damages and
doubles packets, so that they overtake each other, in one direction or both, and tells nobody. Needs root."""
import contextlib
import dataclasses
import heapq
import itertools
import os
import random
import select
import threading
import time

from harness import net

MTU = 65000  # each packet costs us a turn, whatever its size
IP_HEADER = 20


@dataclasses.dataclass(frozen=True)
class Weather:
    """What becomes of packets: shares of 1, and the most seconds that one takes."""
    lost: float = 0
    damaged: float = 0  # TCP notices
    doubled: float = 0
    slowest: float = 0


class Machines(net.Namespaces):
    """Use as a context. A name gets its machine when it is first asked for. A thread of ours carries the packets; the rest is for one
    thread."""

    def __init__(self):
        super().__init__()
        self.numbers = {}  # name -> machine
        self.devices = []  # of each machine
        self.cuts = frozenset()  # (sender, receiver), by number
        self.weather = Weather()
        self.ready = select.epoll()
        self.open = True
        self.carrier = threading.Thread(target=self._carry, daemon=True)
        self.carrier.start()

    def close(self):
        self.open = False
        self.carrier.join()
        self.ready.close()
        super().close()

    def of(self, name):
        if name not in self.numbers:
            self.numbers[name] = self._add()
        return self.numbers[name]

    def _add(self):
        number = len(self.devices)
        self._space(number)
        device = self._open_tun(number, "eth0", net.IP_PACKETS)
        self.devices.append(device)
        net.ip("-n", self.space(number), "link", "set", "eth0", "mtu", MTU)
        self._bring_up(number)
        self.ready.register(device, select.EPOLLIN)
        return number

    def part(self, names):
        """These and all others do not hear each other."""
        side = {self.of(name) for name in names}
        self.cuts = frozenset(pair for pair in self._pairs() if (pair[0] in side) != (pair[1] in side))

    def silence(self, name):
        """Nobody hears it."""
        self.cuts = frozenset(pair for pair in self._pairs() if pair[0] == self.of(name))

    def deafen(self, name):
        """It hears nobody."""
        self.cuts = frozenset(pair for pair in self._pairs() if pair[1] == self.of(name))

    def cut(self, sender, receiver):
        self.cuts = frozenset([(self.of(sender), self.of(receiver))])

    def mend(self):
        self.cuts, self.weather = frozenset(), Weather()

    def _pairs(self):
        return itertools.permutations(range(len(self.devices)), 2)

    def _carry(self):
        chance, order, late = random.Random(0), itertools.count(), []
        while self.open:
            now = time.monotonic()
            while late and late[0][0] <= now:
                self._hand_over(*heapq.heappop(late)[2:])
            for device, _ in self.ready.poll(min(0.05, late[0][0] - now) if late else 0.05):
                for receiver, packet in self._taken(device):
                    for copy, delay in _fate(packet, self.weather, chance):
                        if delay:
                            heapq.heappush(late, (time.monotonic() + delay, next(order), receiver, copy))
                        else:
                            self._hand_over(receiver, copy)

    def _taken(self, device):
        """(receiver, packet) of those that get through."""
        sender = self.devices.index(device)
        with contextlib.suppress(OSError):  # there are no more
            for _ in range(64):
                packet = os.read(device, 1 << 16)
                receiver = packet[19] - 1  # last byte of the destination
                if packet[0] >> 4 == 4 and 0 <= receiver < len(self.devices) and (sender, receiver) not in self.cuts:
                    yield receiver, packet

    def _hand_over(self, receiver, packet):
        with contextlib.suppress(OSError):  # its queue is full: lost
            os.write(self.devices[receiver], packet)


def _fate(packet, weather, chance):
    """(packet, seconds) of each that arrives."""
    if weather == Weather():
        return [(packet, 0)]
    if chance.random() < weather.lost:
        return []
    if chance.random() < weather.damaged and len(packet) > IP_HEADER:
        packet = bytearray(packet)
        packet[chance.randrange(IP_HEADER, len(packet))] ^= 1 << chance.randrange(8)
    copies = 2 if chance.random() < weather.doubled else 1
    return [(packet, chance.uniform(0, weather.slowest)) for _ in range(copies)]
