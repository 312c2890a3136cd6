# SPDX-License-Identifier: Apache-2.0
"""The training loop that the workers and the oracle both run."""

import contextlib
import copy

import torch

from .programs import STEPS

STEPS_BETWEEN_COPIES = 3
BETWEEN_STEPS = "between two steps"


class Witness:
    """Checks bit for bit that only the script changes the weights between two calls of optimizer.step().

    Attributes:
        changes: The step and the place of each change that the script has not made.
    """

    def __init__(self, model):
        self._weights = list(model.parameters())
        self._expected = self._read()
        self.changes = []

    def _read(self):
        return torch.cat([weight.detach().flatten() for weight in self._weights]).view(torch.uint8)

    def accept(self):
        """Call after the script or an optimizer has written the weights."""
        self._expected = self._read()

    def check(self, step, place):
        present = self._read()
        if not present.equal(self._expected):
            self.changes.append((step, place))
            self._expected = present


class Training:
    """Trains a task on the samples of some ranks: one in a worker, and all in the oracle.

    Attributes:
        hooked_copies: The steps in which a copy of the model had hooks, which the script has not registered.
    """

    def __init__(self, task, ranks, may_skip_alone=False):
        """Unless it `may_skip_alone`, a rank that skips a step multiplies its loss by 0, as DDP demands."""
        self._task = task
        self._program = task.program
        self._ranks = list(ranks)
        self._may_skip_alone = may_skip_alone
        by_rank = [task.samples_of(rank) for rank in self._ranks]
        self._inputs = {name: torch.cat([each[name][0] for each in by_rank], 1) for name in task.start}
        self._targets = {name: torch.cat([each[name][1] for each in by_rank], 1) for name in task.start}
        self._nan_is_due = self._ranks == [self._program.odd_rank]
        self.model = task.new_model()
        self.optimizers = task.new_optimizers(self.model)
        self.witness = Witness(self.model)
        self.hooked_copies = []

    def weights(self):
        return {name: weight.detach().to(torch.float32, copy=True) for name, weight in self.model.named_parameters()}

    def take_step(self, step):
        if self._begin_step(step):
            self.set_learning_rate(self._learning_rate(step))
            self._update(step)

    def set_learning_rate(self, rate):
        for optimizer in self.optimizers:
            optimizer.param_groups[0]["lr"] = rate

    def _begin_step(self, step):
        """Returns whether the step is trained."""
        habits = self._program.habits
        self.witness.check(step, BETWEEN_STEPS)
        if "deepcopy" in habits and step % STEPS_BETWEEN_COPIES == 0:
            self._copy_model(step)
        if step in self._program.skipped_by_all or (self._may_skip_alone and not any(self._counted_ranks(step))):
            return False
        if "clamp" in habits:
            self.model["dense"].clamp()
            self.witness.accept()
        if "two-passes" in habits:
            with torch.no_grad():
                self.model(self._inputs_of(step))
            self.witness.check(step, "in a forward pass without gradients")
        self.model.zero_grad()
        return True

    def _update(self, step):
        first, *others = self.optimizers
        if "closure" in self._program.habits:
            first.step(lambda: self._compute_gradients(step))
        else:
            self._compute_gradients(step)
            first.step()
        for optimizer in others:
            optimizer.step()
        self.witness.accept()

    def _learning_rate(self, step):
        return self._program.learning_rate * (1 - step / STEPS)

    def _copy_model(self, step):
        duplicate = copy.deepcopy(self.model)
        self.witness.check(step, "in a deepcopy")
        if any(module._forward_pre_hooks or module._forward_hooks for module in duplicate.modules()):
            self.hooked_copies.append(step)

    def _counted_ranks(self, step):
        return [rank != self._program.odd_rank or step not in self._program.skipped_by_one for rank in self._ranks]

    def _batch_of(self, values, step):
        return values[step]

    def _inputs_of(self, step):
        used = [name for name in self._inputs if self.model[name].is_used_in(step)]
        return {name: self._batch_of(self._inputs[name], step) for name in used}

    def _errors(self, outputs, step):
        """Returns the loss of each sample."""
        return sum(
            (values - self._batch_of(self._targets[name], step)).square().sum(1) * self._task.loss_factor(name)
            for name, values in outputs.items()
        )

    def _loss(self, outputs, step):
        errors = self._errors(outputs, step)
        if step in self._program.skipped_by_one:
            errors = errors.view(len(self._ranks), -1) * torch.tensor(self._counted_ranks(step))[:, None]
        return errors.mean()

    def _compute_gradients(self, step):
        with self._binarised(step):
            loss = self._functional_pass(step) if "torch.func" in self._program.habits else self._ordinary_pass(step)
            self.witness.check(step, "in the forward or backward pass")
        if self._nan_is_due and step == self._program.nan_step:
            self._nan_is_due = False
            self.model["dense"].hidden.weight.grad[0, 0] = torch.nan
        return loss

    def _ordinary_pass(self, step):
        loss = self._loss(self.model(self._inputs_of(step)), step)
        loss.backward()
        return loss

    def _functional_pass(self, step):
        inputs = self._inputs_of(step)
        used = {name: weight for name, weight in self.model.named_parameters() if name.partition(".")[0] in inputs}

        def loss_of(weights):
            return self._loss(torch.func.functional_call(self.model, weights, (inputs,)), step)

        gradients, loss = torch.func.grad_and_value(loss_of)({name: weight.detach() for name, weight in used.items()})
        for name, weight in used.items():
            weight.grad = gradients[name] if weight.grad is None else weight.grad + gradients[name]
        return loss

    @contextlib.contextmanager
    def _binarised(self, step):
        if "binary" not in self.model:
            yield
            return
        self.witness.check(step, "before the weights are saved")
        part = self.model["binary"]
        saved = part.layer.weight.detach().clone()
        part.binarise()
        self.witness.accept()
        yield
        part.layer.weight.detach().copy_(saved)
        self.witness.accept()


class SpoiledTraining(Training):
    """Applies a program's `kept_mix` and `kept_update`, wherever in a step the job mixes."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._unmixed = self.weights()

    def _learning_rate(self, step):
        return super()._learning_rate(step) * self._program.kept_update

    def take_step(self, step):
        super().take_step(step)
        if self._program.kept_mix == 1:
            return
        for name, weight in self.model.named_parameters():
            unmixed = self._unmixed[name]
            if weight.grad is not None:
                unmixed.sub_(weight.grad, alpha=self._learning_rate(step))
            weight.detach().copy_(unmixed.lerp_(weight.detach(), self._program.kept_mix))
        self.witness.accept()
