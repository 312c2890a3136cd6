# SPDX-License-Identifier: Apache-2.0
"""Times the CPU codec, with feedback, beside torch's fused AdamW step on one core."""

import argparse
import statistics
import timeit

import torch

from gossipgrad._coded import cpu
from gossipgrad._coded.tiles import WIDTHS, Table, longest_message, matrix_of, split

ROUNDS = 9


def measure(weight: torch.Tensor, bits: int) -> None:
    weight.grad = torch.randn_like(weight)
    optimizer = torch.optim.AdamW([weight], fused=True)
    parts = split([matrix_of(weight)], 1, bits)
    table = Table(parts, bits, longest_message(parts, bits), weight.device)
    feedback = table.new_feedback()
    values = weight.grad.view(-1)

    def code() -> None:
        cpu.decode(table, 0, cpu.encode(table, 0, values, feedback, None)[None], 1, values)

    rounds = [(timeit.timeit(code, number=1), timeit.timeit(optimizer.step, number=1)) for _ in range(ROUNDS)]
    codec, adam = (statistics.median(seconds) / len(values) * 1e9 for seconds in zip(*rounds, strict=True))
    print(f"{bits} bits: {codec:.1f} ns a value, AdamW {adam:.1f} ns, ratio {codec / adam:.1f}")


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__).parse_args()
    torch.set_num_threads(1)
    torch.manual_seed(0)
    for width in WIDTHS:
        measure(torch.zeros(4096, 4096, requires_grad=True), width)
