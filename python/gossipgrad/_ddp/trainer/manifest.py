# SPDX-License-Identifier: Apache-2.0
"""Judges one checkpoint directory of a Trainer, as one rank sees it."""

from __future__ import annotations

import dataclasses
import enum
import json
import zipfile
from pathlib import Path

MANIFEST = "gossipgrad.json"
STATE = "trainer_state.json"  # Trainer's main process writes it last.
_TENSOR_SUFFIXES = (".bin", ".distcp", ".metadata", ".pt", ".pth", ".safetensors")


class Condition(enum.IntEnum):
    TORN = 0
    LACKS_RANDOM_STATE = 1
    COMPLETE = 2


@dataclasses.dataclass
class Manifest:
    """Lies in a checkpoint that all ranks have completed."""

    ranks: int
    training: int  # Which of the program's calls of train() with this output_dir has saved it, from 1.
    origin: str  # The checkpoint that the program passed to that call, relative to output_dir; or empty.
    sizes: dict[str, list[int]]  # The bytes of each file of tensors, on the machines that have it.

    @classmethod
    def read(cls, directory: Path) -> Manifest | None:
        try:
            keys = json.loads((directory / MANIFEST).read_text())
            return cls(*(keys[field.name] for field in dataclasses.fields(cls)))
        except (OSError, ValueError, KeyError, TypeError):
            return None

    def write(self, directory: Path) -> None:
        """Writes in place, since a torn manifest counts as none."""
        (directory / MANIFEST).write_text(json.dumps(dataclasses.asdict(self)))


def tensor_sizes(directory: Path) -> dict[str, int]:
    """Returns the bytes of each file of tensors, except for the ranks' random states."""
    files = [path for path in directory.rglob("*") if path.name.endswith(_TENSOR_SUFFIXES) and path.is_file()]
    return {str(path.relative_to(directory)): path.stat().st_size for path in files if not path.match("rng_state*")}


def random_state(directory: Path, rank: int, ranks: int) -> Path:
    return directory / ("rng_state.pth" if ranks == 1 else f"rng_state_{rank}.pth")


def condition(directory: Path, rank: int, ranks: int) -> Condition:
    """Returns whether this rank can resume from the directory."""
    manifest = Manifest.read(directory)
    try:
        json.loads((directory / STATE).read_text())
        sizes = tensor_sizes(directory)
        if manifest:
            is_whole = all(sizes.get(name) in allowed for name, allowed in manifest.sizes.items())
        else:
            is_whole = _has_all_parts(list(sizes)) and all(_is_whole(directory / name) for name in sizes)
    except (OSError, ValueError, KeyError, TypeError):
        return Condition.TORN
    if not is_whole:
        return Condition.TORN
    saved_ranks = manifest.ranks if manifest else ranks
    if rank >= saved_ranks or zipfile.is_zipfile(random_state(directory, rank, saved_ranks)):
        return Condition.COMPLETE
    return Condition.LACKS_RANDOM_STATE


def _has_all_parts(names: list[str]) -> bool:
    has_scheduler = any(name.startswith(("scheduler", "global_step")) for name in names)  # The latter is DeepSpeed's.
    return has_scheduler and all(any(part in name for name in names) for part in ("model", "optim"))


def _is_whole(path: Path) -> bool:
    size = path.stat().st_size
    with path.open("rb") as file:
        head = file.read(8)
        if path.suffix != ".safetensors":
            return path.suffix == ".distcp" or (zipfile.is_zipfile(file) if head.startswith(b"PK") else len(head) == 8)
        header = json.loads(file.read(min(int.from_bytes(head, "little"), size)))
        ends = [entry["data_offsets"][1] for name, entry in header.items() if name != "__metadata__"]
        return bool(size == file.tell() + max(ends, default=0))
