# SPDX-License-Identifier: Apache-2.0
"""Uses the lanes of its worker as a DDP program would: lanes.py SCENARIO DIRECTORY. Files there order the ranks."""

import os
import random
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
from harness.worker_link import WATCHER, Lane, WorkerLink

DIRECTORY = Path(sys.argv[2])
link = WorkerLink()
rank = link.rank
others = [other for other in range(link.size) if other != rank]


def wait_for(name):
    while not (DIRECTORY / name).exists():
        time.sleep(0.01)


def barrier(name):
    (DIRECTORY / f"{name}-{rank}").touch()
    for other in others:
        wait_for(f"{name}-{other}")


def listen(*numbers, deadline=60):
    address = link.ask("listen", deadline=deadline)["address"]
    return [Lane(address, number, link.size) for number in numbers]


def payload(*key):
    generator = random.Random(str(key))
    return generator.randbytes(generator.choice([0, 0, 1, 5000, 1 << 18, 700_001]))


def post_all(lane, key, count):
    """Posts `count` requests, and returns their right answers."""
    answers = []
    for request in range(count):
        coming = {other: payload(key, request, other, rank) for other in others}
        going = {other: payload(key, request, rank, other) for other in others}
        lane.post(going, {other: len(data) for other, data in coming.items()})
        answers.append(b"".join(coming.values()))
    return answers


def check_all(lane, answers):
    for answer in answers:
        assert lane.answer(len(answer)) == answer


def streams():
    assert link.ask("listen", deadline=1)["encrypted"] is False
    first, second, watcher = listen(0, 4095, WATCHER)
    if rank == 0:  # The others' messages come before its requests, and their first lane waits for their second.
        wait_for("posted-1")
        check_all(second, post_all(second, "second", 5))
        wait_for("answered-1")
        check_all(first, post_all(first, "first", 20))
    else:
        answers = post_all(first, "first", 20)
        (DIRECTORY / f"posted-{rank}").touch()
        check_all(second, post_all(second, "second", 5))
        (DIRECTORY / f"answered-{rank}").touch()
        check_all(first, answers)
    for _ in range(2):
        link.ask("next", site=f"measured-{os.environ['GOSSIPGRAD_SITE']}")
    (last,) = listen(0)
    assert watcher.reason() == ""
    size = 20_000_000
    if rank == 0:
        last.post({1: bytes(size)}, {})
        last.answer(0)
    elif rank == 1:
        time.sleep(0.3)
        last.post({}, {0: size})
        assert last.answer(size) == bytes(size)


def breaks():
    def expect(words, mistake, deadline=60):
        lane, watcher = listen(7, WATCHER, deadline=deadline)
        address = lane.socket.getpeername()[1:].decode()
        barrier(f"before {words}")
        mistake(lane, address)
        for reason in (watcher.reason(), Lane(address, WATCHER, link.size).reason()):
            assert words in reason, reason
        lane.reason()  # It is closed too.

    def tear(lane, address):
        if rank == 2:
            Lane(address, 8, link.size).socket.sendall(b"half")

    expect("nothing from rank 2", lambda lane, _: rank == 0 and lane.post({}, {2: 1}), deadline=0.3)
    mismatched = [({1: b"abc"}, {}), ({}, {0: 4})]
    expect("expects 4 bytes in request 0", lambda lane, _: rank < 2 and lane.post(*mismatched[rank]))
    expect("for its own rank", lambda lane, _: rank == 1 and lane.post({}, {1: 1}))
    expect("no lane 4096", lambda _, address: rank == 1 and Lane(address, 4096, link.size))
    expect("opened twice", lambda _, address: rank == 1 and Lane(address, 7, link.size))
    expect("closed within a request", tear)
    lane, watcher = listen(7, WATCHER)
    check_all(lane, post_all(lane, "again", 3))
    barrier("again")
    if rank == 0:
        lane.post({}, {2: 1})
        assert "its program has ended" in watcher.reason()


def idles():
    lane, watcher = listen(0, WATCHER)
    check_all(lane, post_all(lane, "first", 2))
    barrier("ready")
    # The dead worker's own program may read the end of its socket, without a reason, before it is killed too.
    if reason := watcher.reason():
        (DIRECTORY / f"reason-{rank}").write_text(reason)


def outdated():
    link.ask("next", version=link.hello["version"] - 1)


def steps():
    """Two ranks exchange 4 MB a step, until either sees the file `stop`."""
    (lane,) = listen(0)
    data = random.Random(0).randbytes(4_000_000)
    while True:
        stops = (DIRECTORY / "stop").exists()
        lane.post({1 - rank: bytes([stops]) + data}, {1 - rank: 1 + len(data)})
        answer = lane.answer(1 + len(data))
        assert answer[1:] == data
        link.ask("next")
        if stops or answer[0]:
            return


globals()[sys.argv[1]]()
