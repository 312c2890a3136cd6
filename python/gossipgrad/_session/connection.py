# SPDX-License-Identifier: Apache-2.0
"""Connects the process to its worker, and tells the worker how the script ends."""

from __future__ import annotations

import atexit
import bdb
import contextlib
import os
import sys
import traceback
from types import TracebackType

import torch

from .._base.errors import Error, LaunchError, UsageError
from .._launch.attach import attach, attach_group, is_launched
from .._launch.signals import Signals
from .._protocol.alone import Alone
from .._protocol.group import GroupLink
from .._protocol.link import SocketLink, worker_socket
from .dcp import keep_unmixed
from .restart import restart, resumed_link
from .session import Session

_DIRECTORY = os.path.dirname(__file__)
_MAX_MESSAGE = 1000  # characters
_joined = False  # a process has one worker; a second join() would otherwise train alone, unnoticed


def connect(wrapped: bool, grouped: bool = False) -> Session:
    """The first half of join().

    `wrapped`: torch's world, if there is one, keeps its models equal. `grouped`: there will be one, if not yet.
    """
    global _joined
    if "GOSSIPGRAD_DDP_JOB" in os.environ:
        raise UsageError("this script calls gossipgrad.join(), so run it without --ddp or script.ddp")
    if _joined:
        raise UsageError(
            "gossipgrad.join() was called twice: pass all modules in one torch.nn.ModuleDict, and a list of "
            "optimizers. With an adapter, leave out the join() of your own"
        )
    if (link := _connect(wrapped, grouped)) is None:
        return Session(Alone())
    _joined = True
    # A DataLoader's processes must not keep the socket open when the script is gone.
    os.register_at_fork(after_in_child=lambda: link.forget("a forked process cannot use its parent's job"))
    ending = _Ending(link)
    session = ending.session = Session(resumed_link(link))
    worker, session.serve_ending_worker = session.worker, ending.serve_ending_worker
    session.grace_ends = ending.signals.grace_ends
    session.succession.restart = lambda cause: restart(link, worker.replay, session.state, worker.calls, cause)
    keep_unmixed(worker)
    return session


def has_joined() -> bool:
    return _joined


def runs_alone() -> bool:
    return not (_joined or _is_started() or is_launched())


def _is_started() -> bool:
    """By a worker."""
    return "GOSSIPGRAD_FD" in os.environ or "GOSSIPGRAD_LINK" in os.environ


def _connect(wrapped: bool, grouped: bool) -> SocketLink | None:
    dist = torch.distributed
    world = dist.get_world_size() if dist.is_available() and dist.is_initialized() else 1
    world = int(os.environ["WORLD_SIZE"]) if grouped else world
    if world > 1 and os.environ.get("LOCAL_WORLD_SIZE") == str(world) and (wrapped or _is_started()):
        return GroupLink(lambda: worker_socket() or attach_group(world))
    if world > 1 and wrapped:
        raise LaunchError(
            "DistributedDataParallel or FSDP spans several machines or workers here, as a Trainer's does under "
            "`torchrun --nnodes`. If you only want speed, remove gossipgrad from the script and start it with ggrun. "
            "To survive lost machines, give each machine a world of its own. Start a coordinator on one:\n"
            "    gg-coordinator --tls certs/coordinator --listen 0.0.0.0:7070 --store store.db\n"
            "and then run on each (docs/launchers.md#torchrun-and-srun says how to create the certificates):\n"
            "    export GOSSIPGRAD_COORDINATOR=HOST:7070 GOSSIPGRAD_CERTS=certs GOSSIPGRAD_SET=workers.min=MACHINES\n"
            "    torchrun --standalone --nproc-per-node GPUS train.py\n"
            "Under ggctl, set script.processes. In a loop of your own, you can instead pass the model itself to "
            "gossipgrad.join()"
        )
    connection = worker_socket() or attach()
    return SocketLink(connection) if connection else None


class _Ending:
    """Installs the hooks that report an exception or an early exit."""

    def __init__(self, link: SocketLink) -> None:
        self.session = Session(Alone())  # until the real one has accepted the worker's hello
        self._link, self._reported = link, False
        self.signals = Signals(link, self._trains, lambda: self.session.leave())
        self._previous, sys.excepthook = sys.excepthook, self._on_exception
        atexit.register(self._on_exit)

    def _trains(self) -> bool:
        return bool(self.session.clock.plan) and not self.session.done

    def serve_ending_worker(self) -> None:
        """Ends the present step, so that a signalled worker gets its checkpoint however the script exits."""
        self.signals.drop_held()
        if self._trains() and self.signals.grace_ends() is not None:
            with contextlib.suppress(SystemExit, Error):
                self.session.stop()
        elif self.signals.worker_ends and self._trains():
            with contextlib.suppress(SystemExit, Error):
                self.session.next()

    def _on_exception(self, kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
        # The cause of a DataLoader's exception is in its last line.
        lines = str(error).strip().splitlines()
        message = ": ".join([kind.__name__, *lines[:1], *lines[1:][-1:]])[:_MAX_MESSAGE] + _where(trace)
        if kind is bdb.BdbQuit or lines == ["EOF when reading a line"]:
            message += "; a job's script has no standard input: to use a debugger or input(), run the script alone"
        try:
            self._previous(kind, error, trace)
            self.session.succession.old_files.end_set_up()
        finally:
            self._link.await_cause()
            self.serve_ending_worker()
            session, is_fault = self.session, isinstance(error, Exception) and not self._link.ended
            if is_fault and session.succession.lacks_set_up and session.clock.plan:
                session.state.epoch = min(session.state.epoch, session.worker.replay.step.keys.get("epoch", 0))
                session.succession.restart(f"failed with {message}")
            if not is_fault or session.worker.group.size == 1:  # the others may wait in a collective
                self._save_last_checkpoint()
            self._report(message, may_retry=is_fault and not isinstance(error, Error))

    def _save_last_checkpoint(self) -> None:
        if self.session.done and not self._link.ended and not self._reported:
            with contextlib.suppress(SystemExit, Error):
                self.session.close()

    def _on_exit(self) -> None:
        self.serve_ending_worker()
        self._save_last_checkpoint()
        session = self.session
        if self._reported or self._link.ended or session.done:
            return
        if session.clock.in_last_step or session.may_exit:
            with contextlib.suppress(SystemExit):
                session.finish()
            return
        if session.clock.plan and session.state.begun:
            message = (
                f"the script exited in step {session.clock.step} of {session.clock.planned}; "
                "to stop early, leave the loop and call job.finish()"
            )
        else:
            message = (
                "the script exited before its first step: its loop must be over job.loader() or job.steps(). A Trainer "
                "takes gossipgrad.transformers.prepare(trainer), or strategy=gossipgrad.lightning.Strategy(), instead"
            )
        print(f"gossipgrad: {message}", file=sys.stderr)
        self._report(message)

    def _report(self, message: str, may_retry: bool = False) -> None:
        """`may_retry`: the cause may lie in this machine, or pass."""
        self._reported = True
        text = message.encode(errors="replace").decode()
        with contextlib.suppress(SystemExit):
            self._link.send({"op": "error", "message": text, "may_retry": may_retry})


def _where(trace: TracebackType | None) -> str:
    """Names the innermost line that is not torch's or ours."""
    frames = traceback.extract_tb(trace)
    libraries = tuple(os.path.dirname(path) + os.sep for path in (torch.__file__, _DIRECTORY, contextlib.__file__))
    own = [frame for frame in frames if not frame.filename.startswith(libraries)] or frames
    return f" ({os.path.basename(own[-1].filename)}:{own[-1].lineno})" if own else ""
