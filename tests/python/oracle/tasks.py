# SPDX-License-Identifier: Apache-2.0
"""Builds a program's model, optimizers and samples.

A model consists of independent parts, each with its own loss, so that a large part cannot hide a small one. A part
learns the noisy outputs of a teacher: a copy of itself with shifted weights. The distance is in proportion to the
learning rate, and the loss is scaled to match, so the task is equally hard at every learning rate.
"""

import copy

import torch
from torch import nn
from torch.nn import functional

from .programs import GLOBAL_BATCH, STEPS

FORBIDDEN = -10000.0
LABEL_NOISE = 0.5  # As a share of the error of the first weights.
HELD_OUT_SAMPLES = 4096
MOMENTUM = 0.9
# The distance to the teacher in learning rates. Each optimizer covers most of it within a training.
DISTANCES = {"sgd": 12, "sgd-momentum": 12, "adam": 12, "adamw": 12, "muon": 12, "rmsprop": 40, "nadam": 12, "radam": 2}
MUON_STEP = 0.2  # The size of Muon's update of one weight, in learning rates.


def orthogonal(inputs, outputs):
    layer = nn.Linear(inputs, outputs)
    nn.init.orthogonal_(layer.weight, gain=0.7)
    return layer


class Part(nn.Module):
    """Is one task of a model. Subclasses define forward().

    Attributes:
        sgd_step: What SGD multiplies the gradient of half the squared error by. It is larger where a weight sees fewer
            samples, but stable on one worker's batch.
        reach: Scales the distance to the teacher. It is smaller where a weight gets fewer updates.
    """

    sgd_step = 0.1
    reach = 1.0
    features = 32

    def draw_inputs(self, count, generator):
        return torch.randn(count, self.features, generator=generator)

    def is_used_in(self, step):
        return True


class Dense(Part):
    """Has two layers. The loss covers the hidden one too, since the output alone would not determine it."""

    features = 64

    def __init__(self):
        super().__init__()
        self.hidden = orthogonal(self.features, 48)
        self.output = orthogonal(48, 32)
        self.bound = 1.5 * float(self.output.weight.detach().std())
        self.clamp()

    @torch.no_grad()
    def clamp(self):
        self.output.weight.clamp_(-self.bound, self.bound)

    def forward(self, inputs):
        hidden = self.hidden(inputs).tanh()
        return torch.cat([hidden, self.output(hidden)], 1)


class Rows(Part):
    """Is an embedding table of which a global batch uses 6% of the rows."""

    sgd_step = 0.25 * GLOBAL_BATCH
    reach = 0.3

    def __init__(self):
        super().__init__()
        self.table = nn.Embedding(2048, 4)
        nn.init.normal_(self.table.weight, std=0.05)

    def draw_inputs(self, count, generator):
        return torch.randint(self.table.num_embeddings, (count,), generator=generator)

    def forward(self, rows):
        return self.table(rows)


class Columns(Part):
    """Is a linear layer on bags of two words, so that few columns have a gradient. It begins at zero."""

    sgd_step = 0.15 * GLOBAL_BATCH
    reach = 0.3

    def __init__(self):
        super().__init__()
        self.layer = nn.Linear(2048, 4, bias=False)
        nn.init.zeros_(self.layer.weight)

    def draw_inputs(self, count, generator):
        return torch.randint(self.layer.in_features, (count, 2), generator=generator)

    def forward(self, words):
        bags = torch.zeros(len(words), self.layer.in_features, dtype=self.layer.weight.dtype)
        return self.layer(bags.scatter_(1, words, 1))


class Experts(Part):
    """Calls an expert only if a sample goes to it, so that its gradient is often None. Most samples go to none."""

    sgd_step = 1.0
    reach = 0.5
    features = 8
    shares = (1 / 64, 1 / 48, 1 / 32, 1 / 16)

    def __init__(self):
        super().__init__()
        self.experts = nn.ModuleList(nn.Linear(self.features, 32) for _ in self.shares)
        for expert in self.experts:  # Every unit is active for about half of the samples.
            nn.init.zeros_(expert.bias)

    def draw_inputs(self, count, generator):
        """The last column is the number of the expert."""
        shares = torch.tensor([*self.shares, 1 - sum(self.shares)])
        routes = torch.multinomial(shares, count, replacement=True, generator=generator)
        return torch.cat([super().draw_inputs(count, generator), routes[:, None]], 1)

    def forward(self, inputs):
        routes = inputs[:, -1]
        outputs = inputs.new_zeros(len(inputs), 32)
        for number, expert in enumerate(self.experts):
            if len(chosen := (routes == number).nonzero()[:, 0]):
                outputs = outputs.index_add(0, chosen, expert(inputs[chosen, :-1]).relu())
        return outputs


class Linear(Part):
    def __init__(self):
        super().__init__()
        self.layer = orthogonal(self.features, 32)

    def forward(self, inputs):
        return self.layer(inputs)


class Periodic(Linear):
    """Is a head that all workers use in the same steps, as when tasks take turns."""

    sgd_step = 0.2
    reach = 0.4

    def is_used_in(self, step):
        return step % 3 == 1


class Unused(Linear):
    def is_used_in(self, step):
        return False


class Tiny(Linear):
    """Begins with weights near zero, as an adapter or a residual branch does."""

    def __init__(self):
        super().__init__()
        for weight in self.parameters():
            weight.detach().mul_(1e-6)


class Outlier(Linear):
    """Has one input channel with much larger weights, as pretrained models do."""

    def __init__(self):
        super().__init__()
        self.layer.weight.detach()[:, 0] *= 30


class Forbidden(Part):
    """Is a table of transition scores, in which a quarter of the entries are -10000."""

    sgd_step = 3.0
    states = 48

    def __init__(self):
        super().__init__()
        scores = 0.05 * torch.randn(self.states, self.states)
        self.scores = nn.Parameter(scores.masked_fill(torch.rand_like(scores) < 0.25, FORBIDDEN))

    def draw_inputs(self, count, generator):
        return torch.randint(self.states, (count,), generator=generator)

    def forward(self, states):
        return self.scores[states].softmax(1) * 0.75 * self.states


class Binary(Linear):
    """Is a layer whose weights the training loop saves, binarises in place and restores around each pass.

    It binarises the change since the first weights, row by row. The signs of the weights themselves would not change
    at a small learning rate.
    """

    def __init__(self):
        super().__init__()
        self.first = self.layer.weight.detach().bfloat16()  # Both types of weights can hold it.
        self.layer.weight.detach().copy_(self.first)

    @torch.no_grad()
    def binarise(self):
        change = self.layer.weight - self.first
        self.layer.weight.copy_(self.first + change.sign() * change.abs().mean(1, keepdim=True))


PARTS = {kind.__name__.lower(): kind for kind in (Dense, Rows, Columns, Experts, Forbidden, *Linear.__subclasses__())}


class Model(nn.ModuleDict):
    def forward(self, inputs):
        return {name: self[name](values) for name, values in inputs.items()}


class Task:
    """Holds what all workers and the oracle share: the first weights, the teacher and the samples of each rank."""

    def __init__(self, program):
        self.program = program
        self.dtype = getattr(torch, program.dtype)
        torch.manual_seed(program.seed)
        # The weights are float32 here, with values that the program's type holds exactly.
        self.start = Model({name: PARTS[name]() for name in ("dense", *program.parts)}).to(self.dtype).float()
        self.teacher = copy.deepcopy(self.start).requires_grad_(False)
        for name, weight in self.teacher.named_parameters():
            reach = MUON_STEP if self._is_for_muon(name, weight) else self.start[name.partition(".")[0]].reach
            weight.add_(torch.randn_like(weight), alpha=reach * DISTANCES[program.optimizer] * program.learning_rate)
        if "clamp" in program.habits:
            self.teacher["dense"].clamp()
        if "binary" in program.parts:
            self.teacher["binary"].binarise()

    def _is_for_muon(self, name, weight):
        return self.program.optimizer == "muon" and name.startswith("dense.") and weight.dim() == 2

    def new_model(self):
        return copy.deepcopy(self.start).to(self.dtype)

    def new_optimizers(self, model):
        rate = self.program.learning_rate
        matrices = [weight for name, weight in model.named_parameters() if self._is_for_muon(name, weight)]
        rest = [weight for name, weight in model.named_parameters() if not self._is_for_muon(name, weight)]
        match self.program.optimizer:
            case "sgd":
                return [torch.optim.SGD(rest, rate)]
            case "sgd-momentum":
                return [torch.optim.SGD(rest, rate, momentum=MOMENTUM)]
            case "adam":
                return [torch.optim.Adam(rest, rate)]
            case "adamw":
                return [torch.optim.AdamW(rest, rate, betas=(0.9, 0.95))]
            case "nadam":
                return [torch.optim.NAdam(rest, rate)]
            case "radam":
                return [torch.optim.RAdam(rest, rate)]
            case "rmsprop":
                return [torch.optim.RMSprop(rest, rate)]
            case "muon":
                muon = torch.optim.Muon(matrices, rate, weight_decay=0.01, adjust_lr_fn="match_rms_adamw")
                return [muon, torch.optim.AdamW(rest, rate)]

    def loss_factor(self, name):
        """Returns the factor of a part's squared error that gives SGD that part's `sgd_step`."""
        damping = 1 - MOMENTUM if self.program.optimizer == "sgd-momentum" else 1
        return self.start[name].sgd_step * damping / (2 * self.program.learning_rate)

    @torch.no_grad()
    def samples_of(self, rank):
        """Returns a worker's inputs and targets by part. The first dimension of each is the step."""
        generator = self._generator(rank)
        batch = GLOBAL_BATCH // self.program.workers
        samples = {}
        for name, part in self.start.items():
            inputs = part.draw_inputs(STEPS * batch, generator)
            inputs = inputs.to(self.dtype).float() if inputs.is_floating_point() else inputs
            targets = self.teacher[name](inputs)
            noise = LABEL_NOISE * (targets - part(inputs)).square().mean(1, keepdim=True).sqrt()
            targets += noise * torch.randn(targets.shape, generator=generator)
            inputs = inputs.to(self.dtype) if inputs.is_floating_point() else inputs
            samples[name] = (inputs.unflatten(0, (STEPS, batch)), targets.unflatten(0, (STEPS, batch)))
        return samples

    @torch.no_grad()
    def evaluate(self, weights):
        """Returns each part's mean squared error on held-out samples without noise, computed in float32."""
        model = copy.deepcopy(self.start)
        model.load_state_dict(weights)
        if "binary" in model:
            model["binary"].binarise()
        generator = self._generator(self.program.workers)
        inputs = {name: part.draw_inputs(HELD_OUT_SAMPLES, generator) for name, part in model.items()}
        targets = self.teacher(inputs)
        return {name: float(functional.mse_loss(outputs, targets[name])) for name, outputs in model(inputs).items()}

    def _generator(self, stream):
        return torch.Generator().manual_seed(100 * (self.program.seed + 1) + stream)
