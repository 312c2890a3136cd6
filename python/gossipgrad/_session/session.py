# SPDX-License-Identifier: Apache-2.0
"""The script's side of worker/script/protocol/README.md: its requests, in their order."""

from __future__ import annotations

import contextlib
import enum
import mmap
from collections.abc import Callable, Iterator
from itertools import accumulate, count
from typing import Any, Literal

import torch

from .._base import safetensors, traits
from .._base.device import device_name, gpu_id, has_gpu
from .._base.dtensor import reshard
from .._base.errors import JobError, UsageError
from .._base.seeds import Seeds
from .._exchange import codec, signs
from .._exchange.gradients import Gradients, has_hook, refuse_sparse, scratch_floats
from .._optim.sample_weights import SampleWeights
from .._protocol.alone import Alone
from .._protocol.gather import Gathers
from .._protocol.link import Link, Stopped
from .._protocol.logged_numbers import Logged, number
from .._protocol.messages import VERSION, AnswerOp, Frame, Message, Plan, Request
from .._replica.broadcast import broadcast, tensors_of
from .._replica.model import Model, Optimizers, Overrides
from .._replica.replica import views
from .._state.clock import Clock
from .._state.script_state import Script, State
from . import adapter_hint, data_traits
from .call_handler import Calls
from .collective_calls import CollectiveCalls
from .grace import Grace
from .mixing import Mixing
from .set_up_calls import SetUpCalls
from .succession import Succession
from .updates import Updates
from .worker import Worker

_ROOM_STEPS = 256  # between two looks at the free memory of the GPU
_BEHIND = "the others had passed this step when the job changed its members or its tuning"


class Phase(enum.Enum):
    """Where the script is. The three in the middle are one step, which returns to the first."""

    BETWEEN_STEPS = enum.auto()  # also before the first
    STEP_BEGUN = enum.auto()  # by the worker; the script has no batch or number of it yet
    CATCHING_UP = enum.auto()  # the script takes steps that the others had passed
    IN_STEP = enum.auto()
    DONE = enum.auto()  # training has ended
    CLOSED = enum.auto()  # and the worker has the final model


class Session:
    """Leads the parts through the phases. Call adopt() and open() once, then next() for each step, then finish()."""

    script: Script  # set by adopt()
    state: State  # set by open()

    def __init__(self, link: Link) -> None:
        self.worker = worker = Worker(link)
        self.phase, self.clock, self.logged = Phase.BETWEEN_STEPS, Clock(), Logged()
        self.succession, self.updates, self._gathers = Succession(worker), Updates(), Gathers(self._gather)
        self._seeds = Seeds(int(worker.hello["seed"]), worker.hello.get("use_seed", False), worker.group.rank)
        self.end_loop: Callable[[], None] = lambda: None  # one whose last batches a prefetcher has taken
        self.serve_ending_worker: Callable[[], None] = lambda: None  # before an exiting script moves its model
        self.device = torch.device("cpu")  # for tensors that come from the device of another worker
        self._options: tuple[torch.device | str, bool] = "cpu", False  # of the present collect()
        self.may_exit = False  # the script has left its loop for good, if it exits now
        self.knows_rank = False  # the script has read job.rank or job.seed, so its data may differ on purpose
        self.keeps_length = False  # The script relies on the length of each loop, which it asks for at its start.
        self.keeps_share = False  # Its loop would go wrong with another number of batches, even between two loops.
        self.room: list[int] = []  # Of a loop whose length was told: its epoch, the batches left, and their size.
        self._steps = count()  # of this process, beside other workers
        self._collective_calls = CollectiveCalls(worker, lambda: self.state.replica)
        self.set_up_calls = SetUpCalls(worker.hello.get("set_up_results", ""))
        self.grace_ends: Callable[[], float | None] = lambda: None  # As Signals.grace_ends().
        self._is_leaving = False  # The script has left its loop after SIGTERM.
        worker.on_stopped = self._begin_grace

    @property
    def done(self) -> bool:
        return self.phase in (Phase.DONE, Phase.CLOSED)

    @property
    def weights(self) -> SampleWeights:
        return self.updates.weights

    @property
    def at_round_end(self) -> bool:
        """All workers are here, and hold the mean model."""
        return self.clock.between_rounds and not self.done

    def _enter(self, phase: Phase) -> None:
        self.phase = self.phase if self.done else phase  # a signal may end the job anywhere

    def begin_next_training(self) -> None:
        """After finish(). The calls from adopt() on come again."""
        if isinstance(self.worker.link, Alone) and not self.worker.is_absent:
            raise Stopped("gossipgrad: the job is over on this worker")
        self.phase, self.clock, self.updates = Phase.BETWEEN_STEPS, Clock(), Updates()
        self.keeps_length = self.keeps_share = False
        self.worker.begin_next_training()

    def adopt(self, module: torch.nn.Module, optimizers: Optimizers, overrides: Overrides) -> None:
        if isinstance(inner := getattr(module, "_orig_mod", module), torch.nn.parallel.DistributedDataParallel):
            module = inner.module
        if self.worker.group.size > 1 and self.worker.hello["sync"] == "gradients":
            raise UsageError("a worker of several processes cannot exchange gradients: use gossip-grad or local-sgd")
        self.script = Script(module, optimizers, overrides)
        reshard(module)
        self.device = next((weight.device for weight in module.parameters() if not weight.is_meta), self.device)
        self._broadcast(tensors_of(module))

    def seed(self) -> int:
        return self._seeds.own(self.worker.hello["rank"], self.worker.hello.get("view", 0))

    def open(
        self,
        plan: Plan,
        steps: int,
        per_epoch: int,
        start: int,
        dataset: Any = None,
        stream: data_traits.FirstSamples | None = None,
    ) -> None:
        """`steps` and `per_epoch` are the planned ones. `start` counts epochs if there is a `per_epoch`, else steps.

        With the clock's `rounds` it counts steps too.
        """
        worker, script = self.worker, self.script
        self.succession.old_files.end_set_up()
        adapter_hint.is_outside_job = False
        model = Model(script.module, script.optimizers, worker.group, script.overrides)
        # The script may have loaded something since join(). The worker hands over the trained weights.
        self._broadcast({name: t for name, t in tensors_of(script.module).items() if name not in model.weights})
        self.seed()
        self.device, rounds = model.device, self.clock.rounds
        own = worker.group.gather((self._seeds.base(), start, gpu_id(model.device)))[0]
        seeds, starts, gpus = zip(*((self._meets() and self._gathers.plain(own)) or [own]))
        self._seeds.differ = len(set(seeds)) == worker.size and worker.group.size == 1
        self._check_gpus(model, [gpu for gpu in gpus if gpu])
        self.clock.open(plan, steps, per_epoch)
        self.state = state = State(model, script, self.clock, worker.hello, worker.warn, worker.is_absent)
        state.loss_scaling = self.weights.scaling
        worker.calls, worker.before_request = Calls(state, worker.rank), model.reshard
        seed, start = seeds[0], starts[0]
        state.order_seed = seed if script.order_seed is None else script.order_seed
        state.readers, state.schedulers.taken = (
            worker.replicas * worker.width,
            start * (1 if rounds else per_epoch or 1),
        )
        start, start_read = rounds.locate(rounds.offset(start)) if rounds else (start, 0)
        state.own_streams = stream is not None and self._streams_differ(stream)
        state.extras.verify()
        gradients = worker.hello["sync"] == "gradients"
        if not worker.is_absent:
            state.replica.require_float32_range()
        if gradients:
            refuse_sparse(script.module)
        mixes_weights = not (worker.is_absent or gradients)
        momentum, obstacle = codec.describe_momentum(state.replica, state.momentum) if mixes_weights else ("", "")
        request: Request = {
            "op": "open",
            "version": VERSION,
            "weights": [
                {"name": name, "shape": list(t.shape), "exact": has_hook(t)} for name, t in model.weights.items()
            ],
            "buffers": [{"name": name, "shape": list(t.shape)} for name, t in model.statistics.items()],
            "unmixed_buffers": state.unmixed.began_with_buffers,
            "mirrored": bool(state.replica.mirrored),
            "scratch": scratch_floats(len(model.weights)) if gradients else 0,
            "layout": model.checksum(frozen=False),
            "codec": "" if worker.is_absent else codec.describe(state.replica),
            "momentum": momentum,
            "momentum_obstacle": obstacle,
            "first_moments": bool(momentum) and "first" in state.momentum.kinds,
            "second_moments": bool(momentum) and "second" in state.momentum.kinds,
            "cuts": [signs.cuts(weight) for weight in model.weights.values()],
            "has_16_bits": sum(t.numel() * (t.element_size() - 3) for t in model.weights.values()) < 0,
            "start": start,
            "start_read": start_read,
            "processes": worker.group.size,
            "device": device_name(model.device),
            "set_up_results": self.set_up_calls.text,
        }
        worker.hello["set_up_results"] = self.set_up_calls.text  # for a restart of this script
        # Once: the data of a later training may follow from the first, and a restarted script's `open` is not sent.
        if worker.hello.pop("traits", False) and worker.group.rank == 0:
            data = data_traits.of_dataset(dataset, lambda: self.knows_rank or len(set(seeds)) > 1)
            of_stream = stream.fields if stream and not stream.may_differ else {}
            request["traits"] = {**traits.of_program(), **data, **of_stream}
        opened = worker.request({**request, **plan}, "opened")
        if not worker.is_absent:
            self._share(opened, gradients, mixes_momentum=bool(momentum))
        self.updates.open(model, state.momentum, mixes_weights, worker.warn)
        if not worker.is_absent:
            state.later.watch(self.updates.correct)
            if not worker.hello.get("identical_replicas"):  # Those all skip the same steps, as under DDP.
                state.schedulers.watch_updates()

    def _streams_differ(self, stream: data_traits.FirstSamples) -> bool:
        """All processes of the first workers must call it at their start. Raises if they must not differ."""
        own = self.worker.group.gather(stream.fields)
        workers = (self._meets() and self._gathers.plain(own)) or [own]
        differ = data_traits.differ(fields for processes in workers for fields in processes)
        if differ and not stream.may_differ:
            raise UsageError(
                "the stream begins with other samples in each process, so it shards or shuffles itself. The job shares "
                "it out, and would skip or repeat samples: give all processes the whole stream, with one seed"
            )
        return differ

    def _check_gpus(self, model: Model, gpus: list[str]) -> None:
        if model.device.type == "cpu" and not (model.is_sharded or self.worker.is_absent) and has_gpu():
            remedy = "move the model to gossipgrad.select_device()"
            remedy = remedy if torch.cuda.is_available() else "install torch for CUDA, and check LD_LIBRARY_PATH"
            self.worker.warn(
                f"a worker has a GPU, but its script trains on the CPU: {remedy}. If that is intended, set "
                "CUDA_VISIBLE_DEVICES=-1"
            )
        if len(set(gpus)) < len(gpus):
            self.worker.warn(
                "several workers share a GPU, which is slower than one worker per GPU: start fewer, or let each take "
                "its own by --processes or gossipgrad.select_device()"
            )

    def _meets(self) -> bool:
        """Whether there are other workers that are at their start too."""
        return self.worker.size > 1 and not self.worker.hello.get("joins")

    def _broadcast(self, tensors: dict[str, torch.Tensor]) -> None:
        differing = broadcast(tensors, self.worker.rank, self._gathers.plain) if self._meets() else set()
        self.script.unshared |= differing
        if differing and self._gathers.why_alone and self.worker.rank:
            self.worker.warn(
                f"rank 0's tensors did not all reach the other workers at the start: {self._gathers.why_alone}. All "
                "take one model when their loops begin, but a copy made before that, such as an EMA, may mix two"
            )

    def _share(self, opened: Frame, gradients: bool, mixes_momentum: bool) -> None:
        if opened.descriptor is None:
            raise JobError("the shared memory did not arrive from gg-worker; the script may have too many open files")
        memory, replica = mmap.mmap(opened.descriptor, opened.keys["bytes"]), self.state.replica
        replica.share(memory, opened.keys["weights"], opened.keys["buffers"])
        self.state.watch()
        if gradients:
            self.updates.gradients = Gradients(replica, memory, opened.keys, self._send_gradients)
        elif self.worker.hello.get("mixes"):
            momentum, calls = self.state.momentum, self.worker.calls
            self.updates.mixing = Mixing(
                self.state, lambda keys: self.worker.request(keys, "ok").keys, calls.await_device
            )
            for kind in momentum.kinds if mixes_momentum and not replica.mirrored else ():
                offsets = opened.keys["gradients"] if kind == "first" else opened.keys["second_moments"]
                momentum.places[kind] = views(memory, replica.model.weights, offsets)

    def next(self) -> Frame:
        """Ends the present step. Returns `step`, `epoch_end` or `done`."""
        if self.phase is not Phase.BETWEEN_STEPS and not self.done:
            if self.updates.gradients and self.worker.hello["identical_replicas"]:
                self.updates.gradients.require_backward()
            self.state.verify_first_step()
        answer = self._end_step("next", "step", "epoch_end", "done")
        if answer.keys["op"] == "step":
            self._begin_step(answer.keys)
        elif answer.keys["op"] == "epoch_end":
            self.clock.ended_epoch = answer.keys["epoch"]
            if self.clock.in_rounds:
                self.clock.end_round(answer.keys["epoch"])
                self._gathers.end_round(answer.keys["epoch"])
                self._average_iterates()
        self.succession.follow()
        return answer

    def _average_iterates(self, repeats: bool = False) -> None:
        places, self.state.drifting = self.state.drifting, []
        self.state.replica.copies.average(places, lambda piece: self.collect(piece, repeats=repeats))

    def stop(self) -> None:
        """Ends the training of all workers here, with their mean. finish() must still follow.

        After SIGTERM it ends only this worker's part, since the job is not trained yet.
        """
        if not self.done and self.clock.plan and self.grace_ends() is not None:
            self._is_leaving = True
            with contextlib.suppress(Stopped):
                while not (self.done or isinstance(self.worker.link, Grace)):
                    self._end_step("next", "epoch_end", "done")
            if not self.done:
                self.leave()
        if not self.done:
            self._end_step("finish", "done")

    def note_trained(self) -> None:
        """Call when the script leaves a loop. What it does to the weights from here on is no training."""
        if not self.done:
            self.state.edits.mark(with_values=self.worker.size > 1 and not self.clock.between_rounds)

    def finish(self, called: bool = False) -> None:
        """Runs when the loops end, and is `called` by job.finish(). All workers then take rank 0's model."""
        worker = self.worker
        with contextlib.suppress(Stopped):  # the script has left its loop for a signal
            self.stop()
            # Equally often on all workers, also if only some of them have left their loops by `break`.
            while worker.replay.final_broadcasts < 1 + called:
                worker.replay.final_broadcasts += 1
                meets = worker.size > 1 and worker.hello.get("final_average") and not isinstance(worker.link, Alone)
                if meets and self._gathers.all_finish():
                    broadcast(tensors_of(self.script.module), worker.rank, self._gathers.plain)
            self.phase = Phase.DONE if called else self.phase  # the script may have edited its model again
            self.close()
            self.succession.follow()

    def close(self) -> None:
        """After the last step. The worker saves the last checkpoint now; nobody waits for another."""
        if self.phase is Phase.DONE and not isinstance(self.worker.link, Alone):
            self.phase, edited = Phase.CLOSED, self.state.edits.publish_final()
            if edited or not self.worker.has_finished:
                self.worker.request({"op": "finish", "due": ["whole"] * edited}, "done")

    def leave(self) -> None:
        """A signal has ended the job here. What the script does next, it does alone with its own weights."""
        if not isinstance(self.worker.link, Grace):
            self.worker.link = Alone()
        self._enter(Phase.DONE)
        self.updates.end()

    def _begin_grace(self) -> bool:
        """Call when a request has raised Stopped. Returns whether the script's loop continues without the job."""
        worker, deadline = self.worker, self.grace_ends()
        if deadline is None or self.done or isinstance(worker.link, Alone) or not worker.replay.step.keys:
            self.leave()
            return False
        worker.link = Grace(self.clock.plan, worker.replay, worker.rank, deadline)
        worker.calls.detach()
        self.succession.restart = lambda _: None
        if self._is_leaving:
            self.leave()
        return not self._is_leaving

    def begin_batch(self, first: bool, last: bool) -> None:
        """Call just before the script gets a batch of the present step."""
        if first:
            self._end_spare()
            self.state.schedulers.begin_step(self.clock.position, self.clock.disturbed, self.clock.local_step)
            self._enter(Phase.IN_STEP)
            self.state.edits.forget()
        if self.weights.splits_batch:
            self.state.schedulers.begin_part(first, last)
        self.updates.set_batch(last)

    def begin_spare(self, before_step: bool) -> None:
        """As begin_batch(), for one of no step. Its update is dropped where it would part equal replicas."""
        self._end_spare()
        self.weights.end_step()
        self.updates.in_spare, self.updates.drops = True, bool(self.updates.gradients) or not before_step
        self.updates.watch()
        self.state.schedulers.begin_step(self.clock.position, True, self.clock.local_step)

    def catch_up(self, first: int) -> Iterator[int]:
        """Yields the numbers from `first` up to the present step's. A new view begins behind the furthest worker."""
        present = self.clock.step
        self._enter(Phase.CATCHING_UP)
        try:
            for step in range(first, present):
                self.clock.show(step)
                self.begin_spare(before_step=True)
                yield step
        finally:
            self._enter(Phase.STEP_BEGUN)
        self.clock.show(present)

    def _end_spare(self) -> None:
        if self.updates.in_spare:
            self.state.schedulers.end_step()
        self.updates.in_spare = self.updates.drops = False

    def end_epoch(self) -> None:
        """Call when the script's loop over the loader has run to its end."""
        self._end_spare()
        self.state.schedulers.end_epoch()
        self.state.epoch += not self.done

    def send_logged(self) -> None:
        self.worker.request({"op": "log", "logged": self._take_logged(late=False)}, "ok")

    def _take_logged(self, late: bool) -> dict[str, float | str]:
        *earlier, last = self.logged.take(late) or [{}]
        for numbers in earlier:
            self.worker.request({"op": "log", "logged": numbers}, "ok")
        return last

    def gather(self, value: Any, method: str = "gather") -> list[Any]:
        if not self.clock.plan and self.worker.hello.get("joins"):
            return self.set_up_calls.replay(method, value, self.device)
        if (values := self.collect(value, self.device, first_only=method == "agree", repeats=True)) is None:
            self.worker.warn(f"job.{method}() has only this worker's own value: {self.why_alone}")
        elif self.at_round_end and self._gathers.came_late:
            self.worker.warn(f"job.{method}() lacks the values of the workers that had passed that call")
        values = values or [value]
        if self.clock.plan or self.worker.is_absent:
            return values
        if method == "agree":
            return [self.set_up_calls.settle(values[0], self.device)]
        self.set_up_calls.record(values)
        return values

    @property
    def why_alone(self) -> str:
        return self._gathers.why_alone

    def collect(
        self, value: Any, device: torch.device | str = "cpu", first_only: bool = False, repeats: bool = False
    ) -> list[Any] | None:
        """The values of the workers that have come; None if they cannot meet.

        A call that `repeats` outlasts a change of members or tuning, as every call between rounds does.
        """
        self._options = device, repeats
        try:
            between_rounds = self.at_round_end
            values = self._gathers.between_rounds(value, first_only) if between_rounds else self._gathers.plain(value)
        finally:
            self._options = "cpu", False
        self.succession.follow()
        return values

    def _gather(self, file: bytearray) -> list[Any] | None:
        if self.phase is Phase.CATCHING_UP:
            self._gathers.why_alone = _BEHIND
            return None
        device, repeats = self._options
        if repeats and self.clock.plan and not self.at_round_end:
            answer = self._collective_calls.gather(file)
            self._check_answer(answer.keys, "job.gather() or job.agree()")
        else:
            answer = self.worker.request({"op": "gather"}, "gathered", "alone", blob=file)
        if self.clock.between_rounds:  # a new view may have averaged again
            with torch.inference_mode(False):
                self.state.replica.mirror.flush()
        if answer.keys["op"] == "alone":
            self._gathers.why_alone, self.worker.rank = answer.keys["reason"], answer.keys.get("rank", self.worker.rank)
            return None
        sizes = answer.keys["sizes"]
        self._set_members(answer.keys["rank"], answer.keys.get("size", len(sizes)))
        parts = [answer.blob[end - size : end] for size, end in zip(sizes, accumulate(sizes))]
        return [safetensors.loads(part, device) if part else None for part in parts]

    def _check_answer(self, answer: Message, call: str) -> None:
        # After a fault, the workers of a correct script may be at different steps.
        if answer.get("skipped") and not (self.clock.disturbed or self.worker.hello.get("joins")):
            raise UsageError(f"all workers must call {call} at the same step, but {answer['reason']}")
        if answer.get("late"):
            self.worker.warn(f"{call} lacks the workers that had passed that call while this one was cut off")

    def unite(self) -> bool:
        """Inside a step, replaces the weights by the workers' mean for good. False if they cannot meet."""
        self.state.checks.has_united = True
        with torch.inference_mode(False):
            answer = self._exchange({"op": "average"}, "ok", "alone").keys
            self._average_iterates()
        return answer["op"] == "ok"

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        calls = self._collective_calls
        if self.done or calls.is_averaging or not self.clock.plan or not self.state.begun or self.clock.between_rounds:
            yield
            return
        with calls.keeping_own_weights():
            answer: Message = {"op": "alone", "reason": _BEHIND}
            if self.phase is not Phase.CATCHING_UP:
                answer = calls.average()
            self._check_answer(answer, "job.averaged()")
            if "rank" in answer:
                self._set_members(answer["rank"], answer["size"])
                self.succession.follow()
            if answer["op"] == "alone":
                self.worker.warn(f"job.averaged() has this worker's own weights, not the mean: {answer['reason']}")
            self._average_iterates(repeats=True)
            calls.keep_weights()  # What the script saves behind the block must be what it has evaluated.
            if self.phase is Phase.IN_STEP and not self.worker.is_absent:
                self.state.checks.has_united = True
            yield

    def _end_step(self, op: Literal["next", "finish"], *answers: AnswerOp) -> Frame:
        worker, state, clock, stepped = self.worker, self.state, self.clock, self.phase is Phase.IN_STEP
        gradients, leads_others = self.updates.gradients, worker.rank == 0 and worker.size > 1
        self._require_own_weights()
        state.blends.pause()
        mixing = self.updates.mixing
        if mixing:
            mixing.end_step()
        if stepped:
            if op == "next" and not self._is_leaving:  # A step that ends by `break` is not skipped.
                state.schedulers.make_up_for_skips()
            state.end_step()
            if not (worker.is_absent or (mixing and mixing.has_mixed)):
                state.note_update(gradients.own if gradients else None)
        self._enter(Phase.BETWEEN_STEPS)
        self.updates.set_batch(None)
        rate = number(float(self.script.optimizers[0].param_groups[0].get("lr") or 0.0))
        state.final = op == "finish" and state.edits.converted()
        if not state.final:
            state.replica.publish()
        due = state.due(stepped, worker.rank == 0) if state.begun and not worker.is_absent else []
        # The final average must not change a round's mean, or blend what rank 0 has loaded with the other replicas.
        is_last = op == "finish" or clock.in_last_step
        is_final = is_last if clock.between_rounds else state.final or (op == "finish" and state.edits.since_mark())
        final = state.edits.backup() if is_final and leads_others else None
        if stepped and is_last and leads_others:
            state.edits.note_zeros()
        if stepped:
            worker.calls.await_device()
        logged = self._take_logged(late=stepped and not is_last)
        keys: Request = {"op": op, "logged": logged, "due": due, "learning_rate": rate, **self.logged.take_times()}
        if stepped and worker.size > 1 and next(self._steps) % _ROOM_STEPS == 0:
            keys.update(signs.room(state.replica))
        if self.updates.rare_rows.are_many:
            keys["has_rare_rows"] = True
        if mixing and (notes := mixing.notes()):
            keys["notes"] = notes
        if self._is_leaving:
            keys["leaving"] = True
        if self.room:
            keys["room"] = self.room
        if self.keeps_share or self.keeps_length:
            keys["resizes"] = "never" if self.keeps_share else "between_loops"
        answer = worker.request(keys, *answers, blob=self._gathers.settled())
        state.replica.adopt()
        self._set_members(answer.keys["rank"], answer.keys["size"])
        if op == "next" and not self._is_leaving:
            self.succession.restart_if_unaware()
        if answer.keys["op"] == "done":
            self._end_training()
            if final:
                final.restore()
            state.edits.restore_zeros()
            self._average_iterates()
        return answer

    def _set_members(self, rank: int, size: int) -> None:
        if rank == 0 and self.worker.rank != 0 and self.clock.plan and not self.done:
            self.state.tracked.take_over()
        self.worker.rank, self.worker.size = rank, size
        if self.clock.plan:
            self.state.has_peers = size * self.worker.group.size > 1

    def _end_training(self) -> None:
        if not self.state.final:
            self.state.replica.verify()
        self._enter(Phase.DONE)
        self.state.final, self.clock.progress = True, 1.0
        self.updates.end()
        self.state.later.stop()
        self.state.blends.stop()
        adapter_hint.is_outside_job = True
        for key in self.state.later.pending if self.state.begun else ():
            self.worker.warn(
                f"the script had made a {key.split()[0]} inside its loop, but not again after a join or a resume. "
                "Make it whenever the job has passed that point, as with `epoch >= 2` instead of `epoch == 2`"
            )
        if not self.worker.is_absent:
            self.state.edits.mark_final()
        self.succession.end_training()
        for key in sorted(self.state.replica.copies.absent()):
            self.worker.warn(f"weight_copies names {key!r}, but no optimizer has had that key in its state")
        self.worker.calls.detach()
        if self.worker.warnings or self.logged.held:
            self.send_logged()

    def _begin_step(self, keys: Message) -> None:
        worker, hello, state, clock = self.worker, self.worker.hello, self.state, self.clock
        clock.begin_step(keys)
        self._enter(Phase.STEP_BEGUN)
        self.updates.begin_step(keys)
        if not keys.get("fresh"):
            worker.calls.detach_fresh()
        mixes_in_step = self.updates.mixing is not None and self.updates.mixing.begin_step(keys)
        if worker.size > 1:
            if not mixes_in_step:
                state.checks.note_mix()
            comparable = clock.ended_epoch is not None and not clock.disturbed
            state.tracked.begin_step(keys["epoch"], comparable, has_epochs=clock.per_epoch > 0)
        clock.ended_epoch, state.drifting = None, []
        fresh = not state.inherited and not hello.get("joins") and (keys["step"] == 0 or worker.size > 1)
        needs_streams = worker.size * worker.group.size > 1 or not fresh or hello.get("use_seed")
        if not state.begun and self.script.overrides.reseed and needs_streams:
            self._seeds.separate(worker.rank, hello.get("view", 0) if fresh else keys["view"], keys["step"], fresh)
        is_own_loop = not (self.script.stored or self.script.covered)
        if not (state.begun or state.inherited or hello.get("joins") or worker.is_absent) and is_own_loop:
            state.blends.watch()
        state.begun = True

    def _send_gradients(self, keys: Request) -> Message:
        if keys["op"] != "update":
            return self.worker.request(keys, "ok", "abandoned").keys
        answer = self._exchange(keys, "ok", "abandoned")
        if answer.keys["op"] == "abandoned":
            self.state.schedulers.abandon_step()
        if answer.blob:
            self.updates.noise.record(answer.blob)
        return answer.keys

    def _require_own_weights(self) -> None:
        if self._collective_calls.is_averaging:
            raise UsageError("the script trains or finishes inside `with job.averaged()`, which undoes that on exit")

    def _exchange(self, keys: Request, *answers: AnswerOp) -> Frame:
        """A request during which the worker may read and write the weights."""
        self._require_own_weights()
        self.state.replica.publish()
        answer = self.worker.request(keys, *answers)
        self.state.replica.adopt()
        return answer
