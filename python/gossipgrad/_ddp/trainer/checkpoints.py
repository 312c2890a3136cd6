# SPDX-License-Identifier: Apache-2.0
"""Marks the checkpoints of a Trainer that all ranks have completed, and chooses the one to resume from."""

from __future__ import annotations

import contextlib
import os
import re
import uuid
import zipfile
from pathlib import Path
from typing import Any

from ..._compression.setting import is_job
from ..._compression.transport.workers import Workers
from .manifest import MANIFEST, STATE, Condition, Manifest, condition, random_state, tensor_sizes
from .peers import Peers


def _remedy() -> str:
    other = "name it in checkpoint.folder" if is_job() else "copy it to all machines (DDP: save_on_each_node=True)"
    return f"Put output_dir on a shared disk, or {other}"


class Checkpoints:
    """The checkpoints of one call of train(). `requested` is the program's own resume_from_checkpoint."""

    def __init__(self, args: Any, peers: Peers, workers: Workers, training: int, requested: Any) -> None:
        self._args = args
        self._peers = peers
        self._workers = workers
        self._training = training
        self._requested = requested
        is_path = requested and isinstance(requested, (str, os.PathLike))
        self._origin = os.path.relpath(requested, args.output_dir) if is_path else ""

    def _path(self, step: int) -> Path:
        return Path(self._args.output_dir, f"checkpoint-{step}")

    def _warn(self, text: str) -> None:
        if self._peers.rank == 0:
            self._workers.warn(text)

    def invalidate(self, step: int) -> None:
        """Call this before a save, so that a half overwritten checkpoint does not pass as complete."""
        for name in (STATE, MANIFEST) if self._args.should_save else ():
            (self._path(step) / name).unlink(missing_ok=True)

    def mark_complete(self, step: int) -> None:
        """Writes the manifest. Every rank must call this after its part of a save."""
        path = self._path(step)
        self._peers.barrier()
        seen = self._peers.gather(tensor_sizes(path) if self._args.local_process_index == 0 else None)
        machines = [each for each in seen if each is not None]
        names = sorted(set().union(*machines))
        if self._args.should_save and path.is_dir():
            sizes = {name: sorted({each[name] for each in machines if name in each}) for name in names}
            Manifest(self._peers.size, self._training, self._origin, sizes).write(path)
        if not is_job() and any(len(each) < len(names) for each in machines):
            self._warn(f"some machines do not see the whole checkpoint, which a restart needs. {_remedy()}")
        self._peers.barrier()

    def choose(self) -> Any:
        """Returns the resume_from_checkpoint for Trainer. Every rank must call this; all raise LaunchError, or none."""
        names = [path.name for path in Path(self._args.output_dir).glob("checkpoint-*") if path.is_dir()]
        steps = [int(match[1]) for name in names if (match := re.fullmatch(r"checkpoint-(\d+)", name))]
        # A program that passes get_last_checkpoint() means the newest, not that very one.
        names_newest = bool(steps) and self._origin == self._path(max(steps)).name
        is_pinned = bool(self._origin) and not names_newest
        own = {
            str(step): condition(self._path(step), self._peers.rank, self._peers.size)
            for step in steps
            if self._is_candidate(step, is_pinned)
        }
        views = self._peers.gather(own)
        found = {int(step): [view.get(step, Condition.TORN) for view in views] for step in set().union(*views)}
        best, chosen = max(((min(ranks), step) for step, ranks in found.items()), default=(Condition.TORN, 0))
        if best == Condition.TORN:
            self._fail_if_some_can_resume(found)
            self._skip(sorted(found))
            return self._requested if is_pinned else None
        self._skip([step for step in sorted(found) if step > chosen])
        self._prepare(self._path(chosen), best)
        return str(self._path(chosen))

    def _is_candidate(self, step: int, is_pinned: bool) -> bool:
        """A checkpoint of another training in the same directory, such as another fold, counts only on request."""
        manifest = Manifest.read(self._path(step))
        if is_pinned:
            return manifest is not None and (manifest.training, manifest.origin) == (self._training, self._origin)
        return bool(self._requested) or (manifest.training if manifest else 1) == self._training

    def _fail_if_some_can_resume(self, found: dict[int, list[Condition]]) -> None:
        for step, ranks in sorted(found.items(), reverse=True):
            if max(ranks) > Condition.TORN:
                who = f"rank {ranks.index(max(ranks))} has {self._path(step)}, but rank {ranks.index(min(ranks))} not"
                self._workers.fail(f"the ranks have no checkpoint in common: {who}. {_remedy()}")
            if any(self._peers.gather(Manifest.read(self._path(step)) is not None)):
                self._workers.fail(
                    f"{self._path(step)} was complete, but files of it are missing or cut, and there is no other. "
                    f"{_remedy()}. To train from the start, remove it"
                )

    def _skip(self, steps: list[int]) -> None:
        """Renames them, since save_total_limit might otherwise keep one of them and delete a newer save."""
        suffix = self._peers.gather(uuid.uuid4().hex[:6])[0]
        for path in map(self._path, steps):
            name = f"skipped-{path.name}-{suffix}"
            self._warn(f"{path} is not complete on all ranks, and is renamed to {name}")
            with contextlib.suppress(FileNotFoundError):  # Another rank has the same disk.
                path.rename(path.with_name(name))

    def _prepare(self, path: Path, found: Condition) -> None:
        self._peers.say(f"resuming from {path}")
        if found == Condition.LACKS_RANDOM_STATE:
            self._warn(f"{path} lacks the random state of a rank, whose random numbers start again")
            own = random_state(path, self._peers.rank, self._peers.size)
            if not zipfile.is_zipfile(own):
                own.unlink(missing_ok=True)
        if (manifest := Manifest.read(path)) and manifest.ranks != self._peers.size:
            self._warn(
                f"{path} was saved by {manifest.ranks} ranks, and {self._peers.size} resume. Trainer keeps the step "
                "but not its place in the data, so it repeats or skips samples"
            )
