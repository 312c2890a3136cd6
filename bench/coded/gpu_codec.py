# SPDX-License-Identifier: Apache-2.0
"""Estimates the GPU codec's time for a billion parameters from its machine code. It needs no GPU."""

import argparse
import importlib
import math
import sys
from collections.abc import Sequence
from typing import Any

import a100
import machine_code
import torch
import triton
from a100 import Estimate, Program
from recipe import ROOT

from gossipgrad._coded.cost import codec_seconds
from gossipgrad._coded.gpu.balancing import TURN_ROWS
from gossipgrad._coded.gpu.groups import GROUP_BLOCKS
from gossipgrad._coded.gpu.offline import compile_for
from gossipgrad._coded.tiles import MAX_SIDE, WIDTHS, Matrix, Tile, split

sys.path.append(str(ROOT / "bench"))
page = importlib.import_module("page")
provenance = importlib.import_module("provenance")
table = importlib.import_module("results").table

PAGE = ROOT / "bench/coded/README.md"
PARAMETERS = 10**9
ARCHITECTURES = ("sm_75", "sm_80", "sm_90", "sm_100")
CLUSTERS = ((2, 1), (8, 1), (32, 1), (128, 1), (2, 8), (8, 8), (32, 8))  # Machines, and the GPUs of each.
DDP_BUCKET = [Matrix(2560, 2560)]
BUCKETS = {
    "25 MiB buckets": DDP_BUCKET,
    "Eight joined buckets": 19 * DDP_BUCKET,
    "25 MiB of narrow tiles": [Matrix(51200, 128)],
}
VALUE_BYTES = 4
FEEDBACK_BYTES = 2
THREAD_VALUES = 16  # A thread has so many values of a group or turn.


class Kernel:
    """Gives the cycles of one kernel's programs."""

    def __init__(self, compiled: Any, loops: int, has_wide_branch: bool) -> None:
        code = machine_code.instructions_of(compiled)
        self.narrow = machine_code.longest_route(code)
        self.wide = machine_code.second_route(code) if has_wide_branch else self.narrow
        if len(self.narrow.loops) != loops or len(self.wide.loops) != loops:
            raise ValueError(f"{compiled.name} does not have the {loops} loops that the estimate expects")
        self._warps = compiled.metadata.num_warps
        self.resident = a100.resident_programs(machine_code.resources_of(compiled).registers, self._warps)
        self._programs: dict[tuple[bool, int], Program] = {}

    def program(self, tile: Tile, turns: int) -> Program:
        is_wide = tile.columns == MAX_SIDE
        if (is_wide, turns) not in self._programs:
            self._programs[is_wide, turns] = a100.program_of(self.wide if is_wide else self.narrow, turns, self._warps)
        return self._programs[is_wide, turns]

    def group_programs(self, tiles: Sequence[Tile], turns: int) -> list[Program]:
        """Returns the grid of a kernel that has a program for each group."""
        return [
            self.program(tile, turns) if first < tile.blocks else a100.IDLE_PROGRAM
            for first in range(0, max(tile.blocks for tile in tiles), GROUP_BLOCKS.value)
            for tile in tiles
        ]


class Codec:
    """Follows the launches of `CodedMean` for float32 gradients with feedback."""

    def __init__(self, bits: int) -> None:
        compiled = compile_for(a100.ARCHITECTURE, torch.float32, bits)
        self._bits = bits
        self.balance = Kernel(compiled["balance"], loops=2, has_wide_branch=False)
        self.encode = Kernel(compiled["encode"], loops=0, has_wide_branch=True)
        self.decode = Kernel(compiled["decode"], loops=1, has_wide_branch=True)

    def _bytes(self, tiles: Sequence[Tile], value_bytes: int, messages: int) -> int:
        return sum(value_bytes * tile.rows * tile.columns + messages * tile.byte_count(self._bits) for tile in tiles)

    def _encoding(self, tiles: Sequence[Tile]) -> list[Estimate]:
        balancing = [self.balance.program(tile, math.ceil(tile.rows / TURN_ROWS.value)) for tile in tiles]
        balancing_bytes = self._bytes(tiles, 2 * VALUE_BYTES + FEEDBACK_BYTES, messages=0)
        encoding_bytes = self._bytes(tiles, VALUE_BYTES + 2 * FEEDBACK_BYTES, messages=1)
        return [
            a100.launch_seconds([], 1, self._bytes(tiles, 0, messages=1)),  # Torch fills the messages with zeros.
            a100.launch_seconds(balancing, self.balance.resident, balancing_bytes),
            a100.launch_seconds(self.encode.group_programs(tiles, 0), self.encode.resident, encoding_bytes),
        ]

    def _decoding(self, tiles: Sequence[Tile], senders: int) -> Estimate:
        programs = self.decode.group_programs(tiles, senders)
        return a100.launch_seconds(programs, self.decode.resident, self._bytes(tiles, VALUE_BYTES, senders))

    def step_seconds(self, bucket: Sequence[Matrix], machines: int, gpus: int) -> Estimate:
        """Returns the first GPU's time for a billion parameters in such buckets."""
        owners = machines if machines > 2 else 1
        parts = split(bucket, gpus * owners, self._bits)
        whole = [tile for part in parts for tile in part]
        launches = self._encoding([tile for part in parts[:owners] for tile in part])
        if owners > 1:
            launches += [self._decoding(parts[0], machines), *self._encoding(parts[0]), self._decoding(whole, 1)]
        else:
            launches.append(self._decoding(whole, machines))
        buckets = PARAMETERS / sum(matrix.rows * matrix.columns for matrix in bucket)
        return Estimate(buckets * sum(each.lower for each in launches), buckets * sum(each.upper for each in launches))


def cell(seconds: Estimate) -> str:
    return f"{1e3 * seconds.lower:.1f} to {1e3 * seconds.upper:.0f}"


def time_table(codec: Codec) -> str:
    rows = []
    for machines, gpus in CLUSTERS:
        estimates = [cell(codec.step_seconds(bucket, machines, gpus)) for bucket in BUCKETS.values()]
        charged = codec_seconds("cuda", PARAMETERS, machines, gpus)
        rows.append([str(machines), str(gpus), *estimates, f"{1e3 * charged:.0f}"])
    return str(table(["Machines", "GPUs of each", *BUCKETS, "Charged"], rows))


def widths_table(codecs: dict[int, Codec]) -> str:
    sizes = [machines for machines, gpus in CLUSTERS if gpus == 1]
    rows = [
        [str(bits), *(cell(codec.step_seconds(DDP_BUCKET, machines, 1)) for machines in sizes)]
        for bits, codec in codecs.items()
    ]
    return str(table(["Bits", *(f"{machines} machines" for machines in sizes)], rows))


def instructions_a_value(route: machine_code.Route, turns: int) -> str:
    return f"{(len(route.once) / turns + sum(map(len, route.loops))) / THREAD_VALUES:.0f}"


def kernels_table(codec: Codec) -> str:
    compiled = [compile_for(architecture, torch.float32, 1) for architecture in ARCHITECTURES]
    rows = []
    for name, kernel, turns in (
        ("balance", codec.balance, MAX_SIDE // TURN_ROWS.value),
        ("encode", codec.encode, 1),
        ("decode", codec.decode, 1),
    ):
        resources = [machine_code.resources_of(kernels[name]) for kernels in compiled]
        registers = ", ".join(str(each.registers) for each in resources)
        spilled = str(max(each.spilled_bytes for each in resources))
        counts = [instructions_a_value(route, turns) for route in (kernel.wide, kernel.narrow)]
        rows.append([f"`{name}`", registers, spilled, *counts])
    registers_title = f"Registers on {', '.join(ARCHITECTURES)}"
    return str(table(["Kernel", registers_title, "Spilled bytes", "Instructions a value", "In a narrow tile"], rows))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="write the table of times into bench/coded/README.md")
    args = parser.parse_args()
    codecs = {bits: Codec(bits) for bits in sorted(WIDTHS)}
    commit = provenance.git(ROOT, "log", "-1", "--abbrev=10", "--format=%h")
    tables = {
        "time": f"{time_table(codecs[1])}\n\nCompiled at commit `{commit}` with Triton {triton.__version__}.",
        "widths": widths_table(codecs),
        "kernels": kernels_table(codecs[1]),
    }
    if args.record:
        page.update(PAGE, "coded", {"time": tables["time"]})
    print(*tables.values(), sep="\n\n")


if __name__ == "__main__":
    main()
