# SPDX-License-Identifier: Apache-2.0
"""Whether a script would notice that it has succeeded rank 0: by its reads of job.rank and job.is_writer."""

import dis
import functools
import gc
import inspect
import traceback
from collections.abc import Iterator
from types import CodeType, FrameType, FunctionType
from typing import Any

_Names = dict[str, Any]


def _script_frames() -> list[FrameType]:
    frames = (frame for frame, _ in traceback.walk_stack(inspect.currentframe()))
    return [frame for frame in frames if not frame.f_globals.get("__name__", "").startswith("gossipgrad.")]


class RankReads:
    """Attributes:
    early: the files and lines through which the script has read its rank before its loop.
    late: it has read it since.
    """

    def __init__(self) -> None:
        self.early: set[tuple[str, int]] = set()
        self.late = False

    def note(self, job: object, in_set_up: bool) -> None:
        self._job, self.late = job, self.late or not in_set_up
        if in_set_up:
            self.early.update((frame.f_code.co_filename, frame.f_lineno) for frame in _script_frames())

    @functools.cached_property
    def to_come(self) -> bool:
        """Whether the files that have read the rank can read it at a further place. Ask from inside the loop."""
        files = {file for file, _ in self.early}
        frames = [frame for frame in _script_frames() if frame.f_code.co_filename in files]
        running = {frame.f_code: dict(frame.f_locals) for frame in frames}
        roots = [(item.__code__, item.__globals__) for item in gc.get_objects() if type(item) is FunctionType]
        roots += [(frame.f_code, frame.f_globals) for frame in frames]
        reads = (read for code, at in roots if code.co_filename in files for read in self._reads(code, at, running))
        return not self.early.issuperset(reads)

    def _reads(self, code: CodeType, outer: _Names, running: dict[CodeType, _Names]) -> Iterator[tuple[str, int]]:
        """A read counts by the object that it is made on, so the names of variables do not matter.

        An object that is not known yet, such as a parameter, is the job if the code uses it as one. Layers and
        configurations have a `rank` too, which they do not compare with 0.
        """
        names = {name: value for name, value in outer.items() if name not in code.co_varnames + code.co_cellvars}
        names.update(running.get(code, {}))
        for (variable, *path), uses in _attribute_uses(code).items():
            owner = functools.reduce(lambda to, name: inspect.getattr_static(to, name, None), path, names.get(variable))
            unknown = owner is None or inspect.isdatadescriptor(owner)
            if owner is self._job or (unknown and all(hasattr(type(self._job), name) for name, _, _ in uses)):
                for name, line, is_tested in uses:
                    if name == "is_writer" or (name == "rank" and (is_tested or not unknown)):
                        yield code.co_filename, line
        for inner in code.co_consts:
            yield from self._reads(inner, names, running) if type(inner) is CodeType else ()


def _attribute_uses(code: CodeType) -> dict[tuple[str, ...], list[tuple[str, int, bool]]]:
    """By owner, such as ("self", "job"): each attribute that is read, its line, and whether it is tested against 0."""
    uses: dict[tuple[str, ...], list[tuple[str, int, bool]]] = {}
    lines, line, owner, ops = dict(dis.findlinestarts(code)), 0, tuple[str, ...](), list(dis.get_instructions(code))
    for op, after in zip(ops, ops[1:]):
        line = lines.get(op.offset) or line
        if op.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            is_tested = repr(after.argval) == "0" or any(word in after.opname for word in ("_IF_", "BOOL", "NOT"))
            uses.setdefault(owner, []).append((op.argval, line, is_tested))
            owner = (*owner, op.argval)
        elif op.opname != "EXTENDED_ARG":  # one instruction may load two variables
            variable = op.argval[-1] if op.opname.count("FAST") == 2 else op.argval
            owner = (str(variable if "LOAD" in op.opname else op.offset),)
    return uses
