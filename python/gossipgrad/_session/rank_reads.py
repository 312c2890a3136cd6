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

from torch.nn import Module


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
        """Whether the files that have read the rank can read it at a further place. Ask from inside the loop.

        A read counts by the object that it is made on, so the names of variables do not matter.
        """
        files = {file for file, _ in self.early}
        frames = [frame for frame in _script_frames() if frame.f_code.co_filename in files]
        self._running = {frame.f_code: dict(frame.f_locals) for frame in frames}
        held = [value for frame in frames for value in (*frame.f_globals.values(), *frame.f_locals.values())]
        # Layers may have a `rank` too.
        self._held = held + [layer for value in held if issubclass(type(value), Module) for layer in value.modules()]
        roots = [(item.__code__, item.__globals__) for item in gc.get_objects() if type(item) is FunctionType]
        roots += [(frame.f_code, frame.f_globals) for frame in frames]
        reads = {read for code, names in roots if code.co_filename in files for read in self._reads(code, names)}
        self._running, self._held = {}, []
        return not reads <= self.early

    def _reads(self, code: CodeType, outer: dict[str, Any]) -> Iterator[tuple[str, int]]:
        names = {name: value for name, value in outer.items() if name not in code.co_varnames + code.co_cellvars}
        names.update(self._running.get(code, {}))
        lines, line, variable, path = dict(dis.findlinestarts(code)), 0, "", list[str]()
        for op in dis.get_instructions(code):
            line = lines.get(op.offset) or line
            if op.opname == "LOAD_ATTR":
                path.append(op.argval)
                values = [names[variable]] if variable in names else self._held  # a parameter may be any of them
                if op.argval in ("rank", "is_writer") and self._ends_at_job(values, path):
                    yield code.co_filename, line
            elif op.opname != "EXTENDED_ARG":  # one instruction may load two variables
                variable, path = op.argval[-1] if op.opname.count("FAST") == 2 else op.argval, []
        yield from (read for inner in code.co_consts if type(inner) is CodeType for read in self._reads(inner, names))

    def _ends_at_job(self, values: list[Any], path: list[str]) -> bool:
        """Whether, from any of the values, that chain of attributes can only be the job's."""
        for name in path[:-1]:
            values = [inspect.getattr_static(value, name, None) for value in values]
        owners = {id(value) for value in values if inspect.getattr_static(value, path[-1], None) is not None}
        return owners == {id(self._job)}
