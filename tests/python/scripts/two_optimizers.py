# SPDX-License-Identifier: Apache-2.0
"""A GAN's order of updates: the critic steps in every step, between the generator's forward and backward pass."""

import torch
from torch import nn

import gossipgrad

torch.manual_seed(0)
model = nn.ModuleDict({"generator": nn.Sequential(nn.Linear(4, 8), nn.Linear(8, 4)), "critic": nn.Linear(4, 1)})
generator, critic = model.values()
of_generator, of_critic = (torch.optim.SGD(part.parameters(), 0.05) for part in (generator, critic))
job = gossipgrad.join(model, [of_generator, of_critic])


def values():
    return nn.utils.parameters_to_vector(generator.parameters()).detach()


start = values()
for step in job.steps(40, epochs=1):
    before = values()
    made = generator(torch.randn(2, 4))
    of_critic.zero_grad()
    (critic(made.detach()) - 1).square().mean().backward()
    of_critic.step()
    assert values().equal(before)
    if step % 2:
        of_generator.zero_grad()
        (critic(made) - job.rank).square().mean().backward()
        of_generator.step()
    if step == 39:  # Each worker pulls its generator its own way, so only mixing keeps them together.
        first, second = job.gather(values())
        last_update = (values() - before).norm()
        assert (first - second).norm() < 4 * max(job.gather(float(last_update)))
job.finish()
