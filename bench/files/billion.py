# SPDX-License-Identifier: Apache-2.0
"""A job with a billion parameters, whose steps leave the CPU alone. It appends the time of each step to ~/steps.

billion.py STEPS
"""

import sys
import time
from pathlib import Path

import torch

import gossipgrad

STEP_SECONDS = 0.5


def main() -> None:
    model = torch.nn.Linear(4, 1)
    large = torch.nn.ParameterList(torch.rand(10_000_000) for _ in range(100))
    model.add_module("large", large)
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-6)
    job = gossipgrad.join(model, optimizer)
    with (Path.home() / "steps").open("a", buffering=1) as times:
        for _ in job.steps(int(sys.argv[1])):
            optimizer.zero_grad()
            model(torch.ones(4)).sum().backward()
            with torch.no_grad():
                for weights in large:
                    weights[::1_000_000] += 1e-3  # Every block of a checkpoint then differs from the last one's.
            time.sleep(STEP_SECONDS)
            optimizer.step()
            print(time.time(), file=times)
    job.finish()


if __name__ == "__main__":
    main()
