# SPDX-License-Identifier: Apache-2.0
"""A job whose checkpoints are large while the file ~/large exists. It appends the time of each step to ~/steps.

ballast.py PARAMETERS STEPS_PER_EPOCH
"""

import sys
import time
from pathlib import Path

import torch

import gossipgrad

VALUES = 250_000_000  # of four bytes


class Ballast:
    def state_dict(self) -> dict[str, torch.Tensor]:
        is_large = (Path.home() / "large").exists()
        return {"values": torch.arange(VALUES if is_large else 1, dtype=torch.int32)}

    def load_state_dict(self, state: dict[str, torch.Tensor]) -> None:
        print(f"restored {int(state['values'][-1]) + 1} values")


def main() -> None:
    parameters, steps = map(int, sys.argv[1:])
    model = torch.nn.Linear(1000, parameters // 1000)
    optimizer = torch.optim.SGD(model.parameters(), lr=1e-6)
    job = gossipgrad.join(model, optimizer)
    job.track(Ballast())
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
