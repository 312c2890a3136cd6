# SPDX-License-Identifier: Apache-2.0
"""Estimates how long an A100 takes for a launch (bench/coded/README.md)."""

import heapq
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from machine_code import Instruction, Route

ARCHITECTURE = "sm_80"
WARP_THREADS = 32
_SMS = 108
_SM_SCHEDULERS = 4
_SM_REGISTERS = 65536
_HERTZ = 1.41e9
_DRAM_BYTES_A_SECOND = 1.555e12

# Each unit is busy for so many of a scheduler's cycles with one of these instructions.
_UNITS = (
    (2, {"FADD", "FFMA", "FMUL", "IMAD"}),
    (2, {"FMNMX", "FSEL", "FSETP", "IADD3", "IMNMX", "ISETP", "LEA", "LOP3", "MOV", "PRMT", "SEL", "SGXT", "SHF"}),
    (4, {"LDG", "LDS", "LDSM", "SHFL", "STG", "STS"}),
    (8, {"F2F", "F2I", "I2F", "MUFU"}),
)

# These are assumptions.
_LOWER_LAUNCH_SECONDS = 3e-6
_UPPER_LAUNCH_SECONDS = 5e-6
_LOAD_CYCLES = 600
_BARRIER_CYCLES = 40


class Estimate(NamedTuple):
    lower: float
    upper: float


class Program(NamedTuple):
    """The cycles of one program."""

    busy: float  # It occupies its SM's busiest unit for so long.
    alone: float  # One warp needs so long if it never waits for memory or for other warps.
    waiting: float  # It waits so long for these.


IDLE_PROGRAM = Program(busy=40, alone=80, waiting=_LOAD_CYCLES)  # It finds that its group is outside the tile.


def _program(code: Sequence[Instruction], warps: int) -> Program:
    names = [each.name for each in code]
    busiest = max(len(names), *(cycles * sum(name in unit for name in names) for cycles, unit in _UNITS))
    return Program(
        busy=busiest * warps / _SM_SCHEDULERS,
        alone=sum(each.stall_cycles for each in code),
        waiting=_LOAD_CYCLES + _BARRIER_CYCLES * names.count("BAR"),
    )


def program_of(route: Route, turns: int, warps: int) -> Program:
    """Returns the cycles of a program that reads its tile's entry, and takes so many turns in each loop."""
    parts = [Program(0, 0, _LOAD_CYCLES), _program(route.once, warps)]
    parts += turns * [_program(loop, warps) for loop in route.loops]
    return Program(*map(sum, zip(*parts, strict=True)))


def resident_programs(registers: int, warps: int) -> int:
    """Returns how many programs fit into the registers of one SM, which a thread gets in eights."""
    return _SM_REGISTERS // (-(-registers // 8) * 8 * WARP_THREADS * warps)


def _seconds_on(slots: int, cycles: Iterable[float]) -> float:
    """Returns when the last program ends, if each takes the first slot that is free."""
    free_at = [0.0] * slots
    for each in cycles:
        heapq.heappush(free_at, heapq.heappop(free_at) + each)
    return max(free_at) / _HERTZ


def launch_seconds(programs: Sequence[Program], resident: int, moved_bytes: int) -> Estimate:
    memory = moved_bytes / _DRAM_BYTES_A_SECOND
    busy = _seconds_on(_SMS, (each.busy for each in programs))
    alone = _seconds_on(_SMS * resident, (each.alone for each in programs))
    waiting = _seconds_on(_SMS * resident, (max(each.busy, each.alone) + each.waiting for each in programs))
    return Estimate(
        lower=_LOWER_LAUNCH_SECONDS + max(busy, alone, memory),
        upper=_UPPER_LAUNCH_SECONDS + max(busy, waiting) + memory,
    )
