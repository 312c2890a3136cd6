# SPDX-License-Identifier: Apache-2.0
"""The arithmetic behind the benchmarks of unequal workers: their simulation, the spot trace and a restart's cost."""

import sys

import pytest
import torch
from script_cluster import ROOT

sys.path += [str(ROOT / "bench/pytorch"), str(ROOT / "bench/quality")]
import figures
import simulation
import spot_trace


class MeanOfSamples(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.weight = torch.nn.Parameter(torch.zeros(()))

    def forward(self, samples):
        return (self.weight * samples).mean()


@pytest.mark.parametrize(
    ("all_reduce", "max_norm", "gradient"),
    [
        (False, torch.inf, 19 / 8),
        (False, 2, 15 / 8),  # Each replica clips before its gradient is weighted.
        (True, torch.inf, 19 / 8),
        (True, 2, 2),
    ],
)
def test_every_sample_of_unequal_replicas_counts_alike(all_reduce, max_norm, gradient):
    samples = torch.tensor([1.0, 2, 2, 2, 3, 3, 3, 3])
    training = simulation.Training(MeanOfSamples(), torch.optim.SGD, lambda _: (samples,), [1.0], max_norm)
    simulation.train(training, simulation.Exchange(3, all_reduce, exact=True, samples=(1, 3, 4)))
    assert training.model.weight.item() == pytest.approx(-gradient, rel=1e-4)


def test_the_trace_loses_only_present_machines_and_fills_only_empty_places():
    present, sizes = set(range(16)), []
    changes = spot_trace.changes(16)
    for change in changes:
        assert (change.slot in present) == change.is_loss
        present ^= {change.slot}
        sizes.append(len(present))
    assert (min(sizes), sizes[-1], changes[-1].seconds / 60) == (9, 16, 245)


def test_a_restart_costs_its_pause_and_its_repeated_steps():
    before = [{"step": step, "at": 2.0 * step} for step in range(20)]
    after = [{"step": step, "at": 2.0 * (step + 5) + 8} for step in range(15, 40)]
    assert figures.steps_lost([before + after, before]) == pytest.approx(5 + 8 / 2)
