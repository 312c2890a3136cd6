# SPDX-License-Identifier: Apache-2.0
"""A strict worker in a thread. It follows worker/script/protocol/README.md, with real sockets and shared memory."""

import contextlib
import json
import math
import mmap
import os
import socket
import struct
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

import torch

from gossipgrad import Job
from gossipgrad._protocol.link import SocketLink
from gossipgrad._replica.model import Overrides
from gossipgrad._session.session import Session

TIMEOUT_SECONDS = 180  # A script may take a minute to import torch on busy cores.
_KEYS_OF_NEXT = {"op", "logged", "learning_rate", "data_seconds", "loading_seconds", "due"}
_OPTIONAL_KEYS_OF_NEXT = {"warnings", "resizes", "room", "has_room", "has_rare_rows", "notes", "leaving"}


class Gone(Exception):
    """One side has ended the conversation."""


class Group:
    """Workers that average with each other."""

    def __init__(self, size):
        self.barrier = threading.Barrier(size, timeout=TIMEOUT_SECONDS)
        self.values = [None] * size

    def mean(self, rank, values):
        self.values[rank] = values
        self.barrier.wait()
        values_mean = torch.stack(self.values).mean(0)
        self.barrier.wait()
        values.copy_(values_mean)


class Worker:
    """Without a `group`, the other `size - 1` members are only pretended.

    `on` maps a step's number, ("epoch", number), "update", "average" or "done" to a function of the worker, which
    runs before that answer. Set `parts` to give the ranks unequal samples in a step.
    """

    def __init__(
        self, rank=0, size=1, sync="none", group=None, on=None, start=(0, 0), view=0, version=4, matched=1, **hello
    ):
        self.rank, self.size, self.sync, self.group, self.view = rank, size, sync, group, view
        self.on = on or {}
        self.epoch, self.step = start
        self.version, self.matched, self.hello = version, matched, hello
        self.requests, self.unread = [], []
        self.deal, self.parts = False, None
        self.update_answer = "ok"
        self.failure = None
        self.socket, self.script_socket = socket.socketpair()
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.script_socket.shutdown(socket.SHUT_RDWR)
        self.script_socket.close()
        self.thread.join(TIMEOUT_SECONDS)
        if self.failure:
            raise self.failure

    def join(self, model, optimizer, **overrides):
        optimizers = optimizer if isinstance(optimizer, list) else [optimizer]
        session = Session(SocketLink(self.script_socket))
        session.adopt(model, optimizers, Overrides(**overrides))
        return Job(session)

    def ops(self, op):
        return [request for request in self.requests if request["op"] == op]

    @property
    def weights(self):
        if self.plan["mirrored"] and threading.current_thread() is self.thread:
            self._send("fetch", begin=0, end=len(self._weights), writes=True)
            assert self._receive()[0] == {"op": "state"}
        return self._weights

    def get_state(self, what):
        with tempfile.TemporaryFile() as file:
            if what in ("model", "extra", "whole", "spare"):
                self._send("save", descriptor=file.fileno(), what=what)
            else:
                self._send("get_state", what=what)
            keys, blob = self._receive()
            assert keys == {"op": "state"}
            file.seek(0)
            return blob or file.read()

    def set_state(self, what, blob, check=False):
        """Returns the message of a refusal, or None."""
        with tempfile.TemporaryFile(buffering=0) as file:
            file.write(blob)
            self._send("load", descriptor=file.fileno(), what=what, check=check)
            keys, _ = self._receive()
        assert keys["op"] in ("state", "refused")
        return keys.get("message")

    def new_view(self, size):
        self.size, self.view, self.deal = size, self.view + 1, True

    def stop(self, reason):
        self._send("stop", reason=reason)
        raise Gone

    def vanish(self):
        raise Gone

    def _send(self, op, blob=b"", descriptor=None, **keys):
        text = json.dumps({"op": op, **keys}).encode()
        frame = struct.pack("<IQ", len(text), len(blob)) + text + blob
        socket.send_fds(self.socket, [frame[:1]], [] if descriptor is None else [descriptor])
        self.socket.sendall(frame[1:])

    def _read(self, count):
        data = b""
        while len(data) < count:
            part = self.socket.recv(count - len(data))
            if not part:
                raise Gone
            data += part
        return data

    def _receive(self):
        text, blob = struct.unpack("<IQ", self._read(12))
        keys = json.loads(self._read(text), parse_constant=lambda word: 1 / 0)
        self.requests.append(keys)
        if keys["op"] == "error":
            raise Gone
        return keys, self._read(blob)

    def _event(self, name):
        self.on.get(name, lambda _: None)(self)

    def _run(self):
        try:
            self._open()
            self._train()
            self._event("done")
            self._mix(self.weights)
            keys = {"op": "finish"}
            while True:
                if keys["op"] == "finish":
                    self._send("done", rank=self.rank, size=self.size)
                else:
                    assert keys.keys() - {"warnings"} == {"op", "logged"}
                    self._send("ok")
                keys = self._receive()[0]
        except (Gone, ConnectionError, threading.BrokenBarrierError):
            pass
        except BaseException as failure:
            self.failure = failure
        finally:
            self.socket.close()

    def _open(self):
        hello = {"job": "test", "seed": 1, "mixes": self.sync != "gradients"}
        hello.update(replicas=self.size, identical_replicas=self.sync == "gradients", **self.hello)
        self._send(
            "hello", version=self.version, rank=self.rank, size=self.size, view=self.view, sync=self.sync, **hello
        )
        while (plan := self._receive()[0])["op"] == "gather":
            self._send("alone", reason="the others are pretended")
        self.plan = plan
        length = {"samples", "batch_size", "global_batch", "least_batch", "width"} if "samples" in plan else {"steps"}
        length |= {"batch_size", "global_batch", "width"} if "global_batch" in plan else set()
        tensors = {"weights", "buffers", "unmixed_buffers", "mirrored", "scratch", "layout", "codec", "has_16_bits"}
        tensors |= {"momentum", "momentum_obstacle", "first_moments", "second_moments"}
        assert (
            plan.keys() - {"start", "start_read", "warnings", "device", "traits", "set_up_results"}
            == {"op", "version", "epochs", "processes", "cuts", *tensors} | length
        )
        assert len(plan["cuts"]) == len(plan["weights"])
        traits = plan.get("traits", {})
        assert len(traits) <= 64 and all(len(text.encode()) <= 200 for pair in traits.items() for text in pair)
        int(plan["layout"], 16)
        end = 0

        def place(tensors):
            nonlocal end
            offsets = []
            for tensor in tensors:
                offsets.append(end)
                end += -(-4 * math.prod(tensor["shape"]) // 64) * 64
            return offsets

        weights, buffers, gradients = place(plan["weights"]), place(plan["buffers"]), place(plan["weights"])
        (scratch,) = place([{"shape": [plan["scratch"]]}])
        second_moments = place(plan["weights"])
        descriptor = os.memfd_create("fake-worker")
        os.ftruncate(descriptor, end)
        memory = torch.frombuffer(mmap.mmap(descriptor, end), dtype=torch.float32)
        self._weights = memory[: gradients[0] // 4]
        self.gradients = memory[gradients[0] // 4 : second_moments[0] // 4]
        if "steps" in plan:
            self.per_epoch, self.total = -(-plan["steps"] // plan["epochs"]), plan["steps"]
            assert self.per_epoch * (plan["epochs"] - 1) < self.total
        else:
            self.per_epoch = -(-plan["samples"] // sum(self._parts()))
            self.total = self.per_epoch * plan["epochs"]
        offsets = {"weights": weights, "buffers": buffers, "gradients": gradients, "scratch": scratch}
        offsets["second_moments"] = second_moments
        self._send(
            "opened", b"", descriptor, bytes=end, steps_per_epoch=self.per_epoch, total_steps=self.total, **offsets
        )
        os.close(descriptor)

    def _parts(self):
        total = self.plan.get("global_batch") or self.plan.get("batch_size", 1) * self.size
        return self.parts or [max(1, len(range(rank, total, self.size))) for rank in range(self.size)]

    def _shard(self):
        """Ranks take turns until each has its part of a step. A short step repeats positions, and is shared evenly."""
        parts, whole = self._parts(), len(self.unread) - len(self.unread) % sum(self._parts())
        turns = [rank for turn in range(max(parts)) for rank in range(self.size) if turn < parts[rank]]
        mine = [place for index, place in enumerate(self.unread[:whole]) if turns[index % len(turns)] == self.rank]
        count = -(-(len(self.unread) - whole) // self.size) * self.size
        return mine + (self.unread[whole:] + self.unread * self.size)[self.rank : count : self.size]

    def _mix(self, values):
        if self.group:
            self.group.mean(self.rank, values)

    def _wants_more(self, in_step):
        """Serves requests up to `next` or `finish`."""
        may_update = in_step and self.sync != "none"
        while True:
            keys, _ = self._receive()
            if keys["op"] in ("next", "finish"):
                assert keys.keys() - _OPTIONAL_KEYS_OF_NEXT == _KEYS_OF_NEXT
                return keys["op"] == "next"
            if keys["op"] == "update":
                assert may_update
                may_update = False
                assert self.gradients.isfinite().all()
                self._mix(self.gradients)
                self._event("update")
                self._send(self.update_answer)
            else:
                assert keys.keys() - {"warnings"} == {"op", "repeats"} and keys["op"] == "average"
                self._mix(self.weights)
                self._event("average")
                self._send("ok") if self.group else self._send("alone", reason="nobody else came")

    def _train(self):
        plan = self.plan
        more = self._wants_more(False)
        while more:
            self.unread, self.deal = list(range(plan.get("samples", 0))), True
            self._event(("epoch", self.epoch))
            while more and (self.unread or self.step < min(plan.get("steps", 0), (self.epoch + 1) * self.per_epoch)):
                self._event(self.step)
                self._step()
                more = self._wants_more(True)
                self.step += 1
            if not more or self.epoch + 1 == plan["epochs"]:
                return
            self._send("epoch_end", epoch=self.epoch, rank=self.rank, size=self.size)
            self.epoch += 1
            more = self._wants_more(False)

    def _step(self):
        if self.sync == "none":
            self._mix(self.weights)
        keys, blob = {"steps_per_epoch": self.per_epoch, "total_steps": self.total}, b""
        parts, left = self._parts(), -(-len(self.unread) // self.size) * self.size
        keys.update(batch_size=parts[self.rank], view_samples=sum(parts), unmixed_workers=self.matched)
        keys.update(step_samples=min(sum(parts), left or sum(parts)), left=left)
        if self.unread and self.deal:
            mine = self._shard()
            keys["deal"], blob = True, struct.pack(f"<{len(mine)}I", *mine)
        del self.unread[: sum(parts)]
        self.deal = False
        self._send(
            "step", blob, step=self.step, epoch=self.epoch, rank=self.rank, size=self.size, view=self.view, **keys
        )


def together(script, sync, size=2):
    """Runs script(worker) for each worker of a group, and returns the results by rank."""
    group = Group(size)

    def run(rank):
        with Worker(rank, size, sync, group) as worker:
            try:
                return script(worker)
            except BaseException:
                group.barrier.abort()
                raise

    with ThreadPoolExecutor(size) as pool:
        futures = [pool.submit(run, rank) for rank in range(size)]
    for future in futures:
        if isinstance(future.exception(), Exception):  # rather than the SystemExit that it causes in the others
            raise future.exception()
    return [future.result() for future in futures]
