# SPDX-License-Identifier: Apache-2.0
"""Stands in for a GPU other than the current one. It finds a missing wait whatever the timing.

Operations run at once on the CPU, but each is charged to a stream, or to a thread if it has only host memory. Every
such actor has a vector clock. An access that is not ordered after a conflicting one ends the process. The caching
allocator is not modelled: no memory is used twice.
"""

import collections
import contextlib
import os
import random
import sys
import threading
import traceback
import types

import torch
from torch.utils._python_dispatch import TorchDispatchMode, _disable_current_modes
from torch.utils._pytree import tree_leaves

from gossipgrad._base import staging
from gossipgrad._exchange.buckets import Buckets
from gossipgrad._exchange.signs import Signs
from gossipgrad._exchange.slots import Slots

counts = collections.Counter()  # bytes "down" and "up"; "stalls", in which the script waits until the device is idle
ignored = set()  # names of the functions whose waits do nothing
lock, chance = threading.RLock(), random.Random(0)
on_host, pinned, storages, accesses = set(), {}, [], collections.defaultdict(dict)


def require(condition, message):
    if not condition:
        traceback.print_stack()
        print("strict cuda:", message, file=sys.stderr, flush=True)
        os._exit(1)


def is_ignored():
    return any(frame.f_code.co_name in ignored for frame, _ in traceback.walk_stack(sys._getframe()))


class Stream:
    def __init__(self, device=None):
        self.clock = collections.Counter()

    def wait_event(self, event):
        with lock:
            self.clock |= collections.Counter() if is_ignored() else event.clock

    def synchronize(self):
        with lock:
            drains = here.host.clock[compute] < self.clock[compute] == compute.clock[compute]
            counts["stalls"] += drains and threading.current_thread() is threading.main_thread()
            here.host.wait_event(self)


class Event(Stream):
    def __init__(self, blocking):
        super().__init__()

    def record(self, stream):
        with lock:
            self.clock = stream.clock | here.host.clock

    def query(self):
        if done := chance.random() < 0.5:
            here.host.wait_event(self)
        return done


class Here(threading.local):
    def __init__(self):
        self.host, self.stream, self.selected = Stream(), compute, False


compute = Stream()
here = Here()


@contextlib.contextmanager
def setting(name, value):
    require(name == "selected" or here.selected, "this makes a context on GPU 0")
    before = getattr(here, name)
    setattr(here, name, value)
    yield
    setattr(here, name, before)


def pinned_range(tensor):
    return next((start for start, size in list(pinned.items()) if 0 <= tensor.data_ptr() - start < size), None)


def is_host(tensor):
    return tensor.untyped_storage().data_ptr() in on_host


def as_host(tensor):
    storages.append(tensor.untyped_storage())
    on_host.add(storages[-1].data_ptr())
    return tensor


def register(start, size, flags=0):
    require(here.selected and start not in pinned, "pinned twice, or on GPU 0")
    pinned[start] = size
    return 0


def pin_memory(tensor):
    register(tensor.data_ptr(), tensor.nbytes)
    accesses.pop(tensor.data_ptr(), None)
    return as_host(tensor)


def access(actor, tensor, writes, what):
    storages.append(tensor.untyped_storage())
    begin = tensor.data_ptr()
    end = begin + tensor.itemsize * (1 + sum((n - 1) * s for n, s in zip(tensor.shape, tensor.stride(), strict=True)))
    seen = accesses[(is_host(tensor) and pinned_range(tensor)) or storages[-1].data_ptr()]
    for other, history in seen.items():
        for (first, last, wrote), time in history.items() if other is not actor else ():
            conflicts = (writes or wrote) and first < end and begin < last
            require(not conflicts or actor.clock[other] >= time, f"{what} races with a {'write' if wrote else 'read'}")
    if what != "the worker":  # it is done when its next message comes
        seen.setdefault(actor, {})[begin, end, writes] = actor.clock[actor]


def tensors_in(value):
    return [t for t in tree_leaves(value) if isinstance(t, torch.Tensor) and t.numel() and not t.is_meta]


class Mode(TorchDispatchMode):
    def __torch_dispatch__(self, function, _, args=(), kwargs=None):
        result = function(*args, **(kwargs or {}))
        if not function.is_view:
            arguments = function._schema.arguments
            values = dict(zip((a.name for a in arguments), args, strict=False)) | (kwargs or {})
            with lock:
                charge(function, values, {a.name for a in arguments if a.alias_info and a.alias_info.is_write}, result)
        return result


def charge(function, values, written, result):
    places = {is_host(tensor) for tensor in tensors_in(values)}
    actor = here.host if places == {True} else here.stream
    actor.clock |= here.host.clock
    actor.clock[actor] += 1
    for name, value in values.items():
        for tensor in tensors_in(value):
            access(actor, tensor, name in written, function)
    for tensor in tensors_in(result):
        access(actor, as_host(tensor) if actor is here.host else tensor, True, function)
    blocks = actor is not here.host and isinstance(result, (bool, int, float))
    if len(places) == 2:
        require(function is torch.ops.aten.copy_.default, f"{function} mixes the host's memory with the device's")
        way, host = ("down", values["self"]) if is_host(values["self"]) else ("up", values["src"])
        counts[way] += host.nbytes
        blocks = not (values.get("non_blocking") and pinned_range(host))
    if blocks:
        actor.synchronize()


def worker_uses(tensor):
    with lock:
        access(here.host, tensor, True, "the worker")


def wrap(owner, name, wrapper):
    inner = getattr(owner, name)
    setattr(owner, name, lambda *args, **kwargs: wrapper(inner, *args, **kwargs))


def in_mode(run, thread):
    with Mode():
        run(thread)


def launch(run, *arguments, **options):
    """The kernel counts as a write to its rows of the message, and to the whole of its other arguments."""
    require(here.selected, "this launches on GPU 0")
    with _disable_current_modes():
        run(*arguments, **options)
    values = dict(zip(run.__self__.arg_names, arguments, strict=True))
    values |= {name: values[name][values["first"] : values["end"]] for name in ("own", "own_exact")}
    with lock:
        charge("a kernel", values, set(values), None)
        counts["kernels"] += 1


def interpret_kernels():
    """Lets Triton's interpreter run sign-mean's kernel. Without this call, Triton is missing."""
    os.environ["TRITON_INTERPRET"] = "1"
    sys.modules.pop("triton", None)
    from gossipgrad._exchange import sign_kernel

    sign_kernel.ROWS = 256  # The interpreter takes a tenth of a second for a program of any size.
    wrap(sign_kernel.step_kernel, "run", launch)


def install():
    staging.device_type = lambda _: "cuda"
    torch.cuda.Stream, torch.cuda.Event, torch.cuda.current_stream = Stream, Event, lambda _: here.stream
    torch.cuda.device, torch.cuda.stream = lambda _: setting("selected", True), lambda s: setting("stream", s)
    torch.cuda.cudart = lambda: types.SimpleNamespace(cudaHostRegister=register, cudaHostUnregister=pinned.pop)
    torch.Tensor.pin_memory = pin_memory
    torch.Tensor.is_cpu = property(is_host)
    wrap(torch, "frombuffer", lambda inner, *args, **kwargs: as_host(inner(*args, **kwargs)))
    wrap(threading.Thread, "run", in_mode)
    wrap(Slots, "_offer", lambda inner, self, slot: (worker_uses(slot), inner(self, slot)))
    wrap(Slots, "_take", lambda inner, self, slot, arrival: (inner(self, slot, arrival), worker_uses(slot)))
    wrap(Buckets, "_offer", lambda inner, self: (worker_uses(self._hosts[self._ready]), inner(self)))
    wrap(Signs, "serve", lambda inner, self, keys: (inner(self, keys), worker_uses(self._memory)))
    Mode().__enter__()
