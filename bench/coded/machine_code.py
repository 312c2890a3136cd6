# SPDX-License-Identifier: Apache-2.0
"""Reads the machine code of a kernel that Triton has compiled for an NVIDIA GPU."""

import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import triton

_TOOLS = Path(triton.__file__).parent / "backends/nvidia/bin"
_INSTRUCTION_BYTES = 16
_JUMPS = ("BRA", "CALL")  # The assembler leaves a long loop with a call that never returns.
_LISTED_INSTRUCTION = re.compile(
    r"\*/\s+(?P<condition>@\S+\s+)?(?P<name>[A-Z]\w*)(?P<operands>[^;\n]*);.*\n\s+/\* (?P<upper_half>0x\w+)"
)


class Resources(NamedTuple):
    registers: int
    spilled_bytes: int


class Instruction(NamedTuple):
    name: str
    stall_cycles: int  # Its warp waits so long before it issues the next.
    is_conditional: bool
    target: int | None  # A jump leads to the instruction with this index.


class Route(NamedTuple):
    """The instructions that one program executes: those outside the innermost loops, and each such loop's."""

    once: list[Instruction]
    loops: list[list[Instruction]]


def _dump(kernel: Any, option: str) -> str:
    with tempfile.TemporaryDirectory() as directory:
        binary = Path(directory) / "kernel.cubin"
        binary.write_bytes(kernel.asm["cubin"])
        command = [str(_TOOLS / "cuobjdump"), option, str(binary)]
        return subprocess.run(command, env={"PATH": str(_TOOLS)}, capture_output=True, text=True, check=True).stdout


def resources_of(kernel: Any) -> Resources:
    usage = dict(re.findall(r"(\w+):(\d+)", _dump(kernel, "--dump-resource-usage")))
    return Resources(int(usage["REG"]), int(usage["STACK"]))


def instructions_of(kernel: Any) -> list[Instruction]:
    code = []
    for found in _LISTED_INSTRUCTION.finditer(_dump(kernel, "--dump-sass")):
        target = None
        if found["name"] in _JUMPS:
            target = int(found["operands"].split()[-1], 16) // _INSTRUCTION_BYTES
        stall_cycles = (int(found["upper_half"], 16) >> 41) & 15
        code.append(Instruction(found["name"], stall_cycles, found["condition"] is not None, target))
    return code


def _successors(index: int, instruction: Instruction) -> list[int]:
    """Returns where execution may continue, without going back."""
    following = []
    if instruction.is_conditional or instruction.name not in (*_JUMPS, "EXIT"):
        following.append(index + 1)
    if instruction.target is not None and instruction.target > index:
        following.append(instruction.target)
    return following


def _longest_path(code: list[Instruction], avoided: int | None = None) -> list[int]:
    """Returns the indices on the longest path from the entry to an exit. It takes each loop once."""
    lengths: dict[int, int] = {}
    choices: dict[int, int] = {}
    for index in reversed(range(len(code))):
        if index == avoided:
            continue
        if following := [each for each in _successors(index, code[index]) if each in lengths]:
            choices[index] = max(following, key=lambda each: lengths[each])
            lengths[index] = 1 + lengths[choices[index]]
        elif code[index].name == "EXIT":
            lengths[index] = 1
    path = [0]
    while path[-1] in choices:
        path.append(choices[path[-1]])
    return path


def _route(code: list[Instruction], path: list[int]) -> Route:
    jumps = [range(each.target, index + 1) for index, each in enumerate(code) if each.target is not None]
    loops = [jump for jump in jumps if jump and jump.start in path]
    innermost = [loop for loop in loops if not any(other != loop and other[-1] in loop for other in loops)]
    once = [code[index] for index in path if not any(index in loop for loop in innermost)]
    return Route(once, [[code[index] for index in path if index in loop] for loop in innermost])


def longest_route(code: list[Instruction]) -> Route:
    return _route(code, _longest_path(code))


def second_route(code: list[Instruction]) -> Route:
    """Returns the longest route through another of the kernel's main branches than the longest one."""
    longest = _longest_path(code)
    second = _longest_path(code, avoided=longest[len(longest) // 2])
    if len(second) < len(longest) / 2:
        raise ValueError("the kernel does not have two long branches")
    return _route(code, second)
