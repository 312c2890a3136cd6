# SPDX-License-Identifier: Apache-2.0
"""A job whose checkpoints are large while the file ~/large exists. It appends the time of each step to ~/steps.

ballast.py PARAMETERS STEPS_PER_EPOCH
"""

import sys
import time
from pathlib import Path
from typing import Any

import torch

import gossipgrad

VALUES = 250_000_000  # of four bytes


class Ballast(torch.optim.SGD):
    """An optimizer's state goes only into checkpoints. That of a constant tracked object would also travel."""

    def state_dict(self) -> dict[str, Any]:
        is_large = (Path.home() / "large").exists()
        return {**super().state_dict(), "values": torch.arange(VALUES if is_large else 1, dtype=torch.int32)}

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        super().load_state_dict(state_dict)
        print(f"restored {int(state_dict['values'][-1]) + 1} values")


def main() -> None:
    parameters, steps = map(int, sys.argv[1:])
    model = torch.nn.Linear(1000, parameters // 1000)
    optimizer = Ballast(model.parameters(), lr=1e-6)
    job = gossipgrad.join(model, optimizer)
    with (Path.home() / "steps").open("a", buffering=1) as times:
        for _ in job.steps(100 * steps, epochs=100):
            optimizer.zero_grad()
            model(torch.ones(1000)).sum().backward()
            time.sleep(0.1)  # as a GPU would leave the CPU alone
            optimizer.step()
            print(time.time(), file=times)
    job.finish()


if __name__ == "__main__":
    main()
