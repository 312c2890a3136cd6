# SPDX-License-Identifier: Apache-2.0
"""Keeps a script's `torch.distributed.checkpoint` from mixing the states of several workers.

Within a process group, torch takes tensors of one name as equal, and has each rank write some of
them. Workers without a common group each act as rank 0, and write to the same files. Neither remedy
uses a collective of the job, so a script may save on any of its workers, at any step.
"""

from __future__ import annotations

import contextlib
import fcntl
import inspect
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch.distributed as dist

from .._base.imports import after_import
from .._base.wrapping import wrap
from .worker import Worker

_PACKAGE = "torch.distributed.checkpoint"
_LOCK_FILE = ".gossipgrad.lock"


def keep_unmixed(worker: Worker) -> None:
    """Installs the guard when the script imports torch's package. Call it once in a process."""
    after_import(_PACKAGE, _Guard(worker).install)


class _Guard:
    def __init__(self, worker: Worker) -> None:
        self._worker = worker

    def install(self, package: Any) -> None:
        # The script may have imported save(), async_save() or load() by name. All reach these two.
        wrap(package.state_dict_saver, "_save_state_dict", self._save)
        wrap(package.state_dict_loader, "_load_state_dict", self._load)
        wrap(package.FileSystemWriter, "prepare_global_plan", _remove_old_metadata)
        if self._worker.group.size == 1 and not self._worker.hello.get("identical_replicas"):
            wrap(package.DefaultSavePlanner, "create_global_plan", _plan_for_lowest_rank)
        if executor := getattr(package.state_dict_saver, "_ProcessBasedAsyncCheckpointExecutor", None):
            wrap(executor, "execute_save", self._save_in_child)

    def _save(self, original: Any, *args: Any, **kwargs: Any) -> Any:
        call = inspect.signature(original).bind(*args, **kwargs).arguments
        if not call.get("use_collectives", True):
            self._warn("use_collectives=False")
        # The group's other ranks write only between two collectives with the first.
        if not call.get("no_dist") and dist.get_rank(call.get("process_group")):
            return original(*args, **kwargs)
        with _locked(call["storage_writer"], writes=True) as is_locked:
            if not is_locked:
                self._warn("storage that has no file locks")
            return original(*args, **kwargs)

    def _load(self, original: Any, *args: Any, **kwargs: Any) -> Any:
        call = inspect.signature(original).bind(*args, **kwargs).arguments
        with _locked(call["storage_reader"], writes=False):
            return original(*args, **kwargs)

    def _save_in_child(self, original: Any, *args: Any, **kwargs: Any) -> Any:
        self._warn("AsyncCheckpointerType.PROCESS")
        return original(*args, **kwargs)

    def _warn(self, cause: str) -> None:
        if self._worker.rank != 0 and not self._worker.hello.get("identical_replicas"):
            self._worker.warn(
                f"with {cause}, {_PACKAGE} may mix the optimizer states of the workers that save to one path. Save "
                "only on the job's first worker, with no_dist=True if the process group spans several workers"
            )


def _plan_for_lowest_rank(original: Any, planner: Any, *args: Any, **kwargs: Any) -> Any:
    planner.dedup_save_to_lowest_rank = True
    return original(planner, *args, **kwargs)


def _remove_old_metadata(original: Any, writer: Any, *args: Any, **kwargs: Any) -> Any:
    """Makes a checkpoint fail to load if a worker is lost while it overwrites another's files."""
    if directory := _directory(writer):
        (directory / ".metadata").unlink(missing_ok=True)
    return original(writer, *args, **kwargs)


def _directory(storage: Any) -> Path | None:
    """Returns None for remote storage, whose path torch keeps as a string."""
    path = getattr(storage, "path", None)
    return path if isinstance(path, Path) else None


@contextlib.contextmanager
def _locked(storage: Any, writes: bool) -> Iterator[bool]:
    """Admits one writer or many readers to a checkpoint. Yields whether the storage has locks."""
    with contextlib.ExitStack() as stack:
        is_locked = False
        if directory := _directory(storage):
            with contextlib.suppress(OSError):  # torch reports a directory that it cannot use.
                if writes:
                    directory.mkdir(parents=True, exist_ok=True)
                file = stack.enter_context((directory / _LOCK_FILE).open("ab" if writes else "rb"))
                fcntl.flock(file, fcntl.LOCK_EX if writes else fcntl.LOCK_SH)
                # Closing does not unlock if a DataLoader has forked during an asynchronous save.
                stack.callback(fcntl.flock, file, fcntl.LOCK_UN)
                is_locked = True
        yield is_locked
