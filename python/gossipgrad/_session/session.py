# SPDX-License-Identifier: Apache-2.0
"""The script's side of docs/formats/script-protocol.md: its requests, in their order."""

from __future__ import annotations

import contextlib
import mmap
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate
from typing import Any

import torch

from .._base import safetensors
from .._base.dtensor import reshard
from .._base.errors import Error, warn
from .._base.overrides import Overrides
from .._base.seeds import Seeds, derive
from .._exchange import codec
from .._exchange.gradients import Gradients, refuse_sparse, scratch_floats
from .._optim.adam_correction import SecondMoment, workers_to_match
from .._protocol.alone import Alone
from .._protocol.gather import Gathers
from .._protocol.group import Group
from .._protocol.link import VERSION, Frame, Link, Stopped
from .._protocol.logged_numbers import Logged, number
from .._replica import broadcast
from .._replica.model import Model
from .._state.clock import Clock
from .._state.resume_state import Stateful
from .._state.script_state import State
from . import adapter_hint
from .call_handler import OPS, Calls
from .old_files import OldFiles
from .rank_reads import RankReads
from .restart import Replay

_BEHIND = "the others had passed this step when the job changed its members or its tuning"


class Session:
    # Set by open().
    state: State
    calls: Calls

    def __init__(self, link: Link) -> None:
        self._link = link
        self.group = link if isinstance(link, Group) else Group()
        self._hello = hello = link.receive().keys
        if hello.get("version") != VERSION:
            raise Error(
                f"gg-worker speaks version {hello.get('version')} of the script protocol, and this package "
                f"{VERSION}: install both from one release"
            )
        self._process = [self.group.rank] if self.group.rank else []  # a part of its seeds
        self.tracked: list[Stateful] = []
        self.logged = Logged()
        self.clock = Clock()
        self.data_seconds = 0.0  # that the present step has waited for its batches
        self.rank: int = hello["rank"]
        self.size: int = hello["size"]
        self.replicas: int = hello.get("replicas", 1)  # the size that rounds are planned for
        self.width: int = hello.get("processes") or self.group.size  # likewise, the processes of each
        self.done = self.asked_length = False
        self.accumulates = False  # a step may have more batches than the script has asked for
        self.end_loop: Callable[[], None] = lambda: None  # one whose last batches a prefetcher has taken
        self._alone = isinstance(link, Alone)
        self._seeds = Seeds(int(hello["seed"]), hello.get("use_seed", False))
        self._seed: int | None = None
        self.order_seed: int | None = None  # if the script has one for its data alone
        self._seeded_by_rank = False
        self._gathers = Gathers(self._gather)
        self._why_alone = ""  # the reason of the last `alone`
        self._warned: set[str] = set()
        self._warnings: list[str] = []  # that the worker has not got yet
        self._ended_epoch: int | None = None  # since the last step
        self._in_step = self._averaging = self._verified = self._asked_to_finish = self.closed = False
        self._in_body = False  # the script has got a batch or the number of the present step
        self._last_of_step = True  # that batch is the step's last
        self._in_spare = self._drops_update = self._watches_optimizers = self._behind = False
        self._rank_reads = RankReads()
        self.restart: Callable[[str], None] = lambda _: None  # returns if it cannot
        self._gradients: Gradients | None = None
        self._moments: list[SecondMoment] = []
        self.replay = Replay(hello)
        self.old_files = OldFiles()
        self._on_writer: list[Callable[[], object]] | None = None
        self.paces: dict[int, bool | None] = {}
        if "restarted" in hello:
            self.old_files.begin_set_up()
            self.warn(
                f"rank 0 was lost, and the script of its successor {hello['restarted']}. It was started "
                "again from the top as rank 0, with its model and tracked objects, and repeats its last step. Other "
                "variables, such as a best score, start afresh. To avoid that, set up logs and the like in "
                "job.on_writer(callback)"
            )

    def adopt(self, module: torch.nn.Module, optimizers: Sequence[torch.optim.Optimizer], overrides: Overrides) -> None:
        """Once, before open()."""
        if isinstance(inner := getattr(module, "_orig_mod", module), torch.nn.parallel.DistributedDataParallel):
            module = inner.module
        if self.group.size > 1 and self._hello["sync"] == "gradients":
            raise Error("a worker of several processes exchanges weights, not gradients: use gossip-grad or local-sgd")
        self._module, self._optimizers, self._overrides = module, optimizers, overrides
        reshard(module)
        self._unshared = self._broadcast(broadcast.tensors_of(module))

    def first_value(self, value: Any) -> Any:
        """Rank 0's where the workers meet anyway: at their start, between rounds and at the end. Else this one's."""
        if self.clock.between_rounds and not self.done:
            return self.gather(value, "agree")[0]
        meets = self.done if self.clock.plan else self._meets()
        return ((meets and self._gathers.plain(value)) or [value])[0]

    @property
    def promoted(self) -> bool:
        """This worker has succeeded rank 0, after the script had been told another rank for its set-up."""
        return self.rank == 0 and self._hello["rank"] != 0 and bool(self._rank_reads.early) and self._on_writer is None

    def on_writer(self, callback: Callable[[], object]) -> None:
        self._on_writer = [*(self._on_writer or ()), callback]
        self._tell_writer()

    def _tell_writer(self) -> None:
        while self._on_writer and self.rank == self.group.rank == 0:
            self._on_writer.pop(0)()

    def ask_rank(self, job: object) -> int:
        self._rank_reads.note(job, in_set_up=not self.clock.plan)
        return self.rank

    def seed(self) -> int:
        if self._seed is None:
            self._seed = derive(self._seeds.base(), self._hello["rank"], self._hello.get("view", 0), *self._process)
        return self._seed

    def warn(self, message: str) -> None:
        """Once, here and as an event of the job."""
        if message not in self._warned:
            self._warned.add(message)
            self._warnings.append(message)
            warn(message)

    def open(self, plan: dict[str, Any], steps: int, per_epoch: int, start: int, gaps: bool = False) -> None:
        """`steps` and `per_epoch` are the planned ones. `start` counts epochs if there is a `per_epoch`, else steps."""
        self.old_files.end_set_up()
        adapter_hint.stop()
        model = Model(self._module, self._optimizers, self.group, self._overrides)
        # The script may have loaded something since join(). The worker hands over the trained weights.
        tensors = {name: t for name, t in broadcast.tensors_of(self._module).items() if name not in model.weights}
        self._unshared |= self._broadcast(tensors)
        self.seed()
        own = self.group.gather((self._seeds.base(), start))[0]
        members = (self._meets() and self._gathers.plain(own)) or [own]
        self._seeded_by_rank = len({seed for seed, _ in members}) == self.size and self.group.size == 1
        self.clock.open(plan, steps, per_epoch)
        self.state = state = State(model, self.tracked, self.paces, self.clock, self._hello, self._unshared)
        self.calls = Calls(state, self.rank, self.warn)
        seed, start = members[0]
        state.order_seed = seed if self.order_seed is None else self.order_seed
        state.readers = self.replicas * self.width
        state.schedulers.taken = start * (per_epoch or 1)
        state.schedulers.sized_by_loader = self.asked_length
        state.extras.verify()
        gradients = self._hello["sync"] == "gradients"
        if not self._alone:
            state.replica.require_float32_range()
        if gradients:
            refuse_sparse(self._module)
        opened = self._request(
            "open",
            ("opened",),
            version=VERSION,
            weights=[{"name": name, "shape": list(t.shape)} for name, t in model.weights.items()],
            buffers=[{"name": name, "shape": list(t.shape)} for name, t in model.statistics.items()],
            unmixed_buffers=state.unmixed.began_with_buffers,
            mirrored=bool(state.replica.mirrored),
            scratch=scratch_floats(len(model.weights)) if gradients else 0,
            layout=model.checksum(frozen=False),
            codec="" if self._alone else codec.describe(state.replica),
            has_16_bits=sum(t.numel() * (t.element_size() - 3) for t in model.weights.values()) < 0,
            start=start,
            processes=self.group.size,
            gaps=gaps,
            **plan,
        )
        if not self._alone:
            self._share(opened, gradients)
        if not self._alone and not gradients:
            self._moments = [SecondMoment(optimizer) for optimizer in self._optimizers]
        if self._gradients or self.accumulates:
            self._watch_optimizers()

    def _watch_optimizers(self) -> None:
        if not self._watches_optimizers:
            self._watches_optimizers = True
            compiler: Any = torch.compiler
            for optimizer in self._optimizers:
                optimizer.register_step_pre_hook(compiler.disable(self._before_optimizer))

    def _meets(self) -> bool:
        """Whether there are other workers that are at their start too."""
        return self.size > 1 and not self._hello.get("joins")

    def _broadcast(self, tensors: dict[str, torch.Tensor]) -> set[str]:
        if not self._meets():
            return set()
        differing = broadcast.broadcast(tensors, self.rank, self._gathers.plain)
        if differing and self._why_alone and self.rank:
            self.warn(
                f"rank 0's tensors did not all reach the other workers at the start: {self._why_alone}. All take one "
                "model when their loops begin, but a copy made before that, such as an EMA, may mix two"
            )
        return differing

    def _share(self, opened: Frame, gradients: bool) -> None:
        if opened.descriptor is None:
            raise Error("the shared memory did not arrive from gg-worker; the script may have too many open files")
        memory = mmap.mmap(opened.descriptor, opened.keys["bytes"])
        self.state.replica.share(memory, opened.keys["weights"], opened.keys["buffers"])
        self.state.watch(self.warn)
        if gradients:
            self._gradients = Gradients(self.state.replica, memory, opened.keys, self._update, self._bucket)

    def next(self) -> Frame:
        """Ends the present step. Returns `step`, `epoch_end` or `done`."""
        if self._gradients and self._in_step and self._hello["identical_replicas"]:
            self._gradients.require_backward()
        if self._in_step and not self._verified:  # only now has the optimizer a state
            self._verified = True
            self.state.extras.verify()
        answer = self._end_step("next", ("step", "epoch_end", "done"))
        if answer.keys["op"] == "step":
            self._begin_step(answer.keys)
        elif answer.keys["op"] == "epoch_end":
            self._ended_epoch = answer.keys["epoch"]
            if self.clock.in_rounds:
                self.clock.end_round(answer.keys["epoch"])
                self._gathers.end_round(answer.keys["epoch"])
        self.old_files.continue_logs()
        self._tell_writer()
        return answer

    def note_trained(self) -> None:
        """Call when the script leaves a loop. What it does to the weights from here on is no training."""
        if not self.done:
            self.state.edits.mark(with_values=self.size > 1 and not self.clock.between_rounds)

    def finish(self, called: bool = False) -> None:
        """Runs when the loops end, and is `called` by job.finish(). All workers then take rank 0's model."""
        with contextlib.suppress(Stopped):  # the script has left its loop for a signal
            if not self.done:
                self._end_step("finish", ("done",))
                self._asked_to_finish = True
            # Equally often on all workers, also if only some of them have left their loops by `break`.
            while self.replay.final_broadcasts < 1 + called:
                self.replay.final_broadcasts += 1
                meets = self.size > 1 and self._hello.get("final_average") and not isinstance(self._link, Alone)
                if meets and self._gathers.all_finish():
                    broadcast.broadcast(broadcast.tensors_of(self._module), self.rank, self._gathers.plain)
            self.closed &= not called  # the script may have edited its model again
            self.close()
            self._tell_writer()

    def close(self) -> None:
        """After the last step. The worker saves the last checkpoint now; nobody waits for another."""
        if self.closed or isinstance(self._link, Alone):
            return
        self.closed, edited = True, self.state.edits.publish_final()
        if edited or not self._asked_to_finish:
            self._request("finish", ("done",), due=["whole"] * edited)
            self._asked_to_finish = True

    def leave(self) -> None:
        """A signal has ended the job here. What the script does next, it does alone with its own weights."""
        self._link, self.done = Alone(), True
        self._match_workers(1)
        if self._gradients:
            self._gradients.armed = False

    def begin_batch(self, first: bool, last: bool) -> None:
        """Call just before the script gets a batch of the present step."""
        if first:
            self._end_spare()
            if self.size > 1:
                self.state.schedulers.warn_if_untracked()
            self.state.schedulers.begin_step(self.clock.position, self.clock.disturbed, self.clock.local_step)
            self._in_body = True
            self.state.edits.forget()
        self._last_of_step = last
        if self._gradients:
            self._gradients.armed = last

    def begin_spare(self, before_step: bool) -> None:
        """As begin_batch(), for one of no step. Its update is dropped where it would part equal replicas."""
        self._end_spare()
        self._drops_update = bool(self._gradients) or not before_step
        self._in_spare = True
        self._watch_optimizers()
        self.state.schedulers.begin_step(self.clock.position, True, self.clock.local_step)

    def catch_up(self, first: int) -> Iterator[int]:
        """Yields the numbers from `first` up to the present step's. A new view begins behind the furthest worker."""
        present = self.clock.step
        self._behind = True
        try:
            for step in range(first, present):
                self.clock.show(step)
                self.begin_spare(before_step=True)
                yield step
        finally:
            self._behind = False
        self.clock.show(present)

    def _end_spare(self) -> None:
        if self._in_spare:
            self.state.schedulers.end_step()
        self._in_spare = self._drops_update = False

    def end_epoch(self) -> None:
        """Call when the script's loop over the loader has run to its end."""
        self._end_spare()
        self.state.schedulers.end_epoch()
        if not self.done:
            self.state.epoch += 1

    def send_logged(self) -> None:
        self._request("log", ("ok",), logged=self._take_logged(late=False))

    def _take_logged(self, late: bool) -> dict[str, float | str]:
        *earlier, last = self.logged.take(late) or [{}]
        for numbers in earlier:
            self._request("log", ("ok",), logged=numbers)
        return last

    def gather(self, value: Any, method: str) -> list[Any]:
        if self.clock.between_rounds and not self.done:
            values: list[Any] | None = self._gathers.between_rounds(value, first_only=method == "agree")
        elif (values := self._gathers.plain(value)) is None:
            self.warn(f"job.{method}() has only this worker's own value: {self._why_alone}")
        self._tell_writer()
        return values or [value]

    def _gather(self, file: bytearray) -> list[Any] | None:
        if self._behind:
            self._why_alone = _BEHIND
            return None
        answer = self._request("gather", ("gathered", "alone"), file, in_step=self._in_body)
        if self.clock.between_rounds:  # a new view may have averaged again
            self.state.replica.mirror.flush()
        if answer.keys["op"] == "alone":
            self._why_alone = answer.keys["reason"]
            self.rank = answer.keys.get("rank", self.rank)
            return None
        sizes = answer.keys["sizes"]
        self._set_members(answer.keys["rank"], len(sizes))
        parts = [answer.blob[end - size : end] for size, end in zip(sizes, accumulate(sizes))]
        return [safetensors.loads(part) if part else None for part in parts]

    @contextlib.contextmanager
    def averaged(self) -> Iterator[None]:
        if self.done or self._averaging or not self.clock.plan or not self.state.begun or self.clock.between_rounds:
            yield
            return
        with self.state.replica.restored() as undo:
            answer = {"op": "alone", "reason": _BEHIND}
            if not self._behind:
                answer = self._exchange("average", ("ok", "alone"), in_step=self._in_body).keys
            if answer["op"] == "alone":
                undo()  # a part may be the mean
                warn(f"job.averaged() has this worker's own weights, not the mean: {answer['reason']}")
            self._averaging = True
            try:
                yield
            finally:
                self._averaging = False

    def _end_step(self, op: str, answers: tuple[str, ...]) -> Frame:
        state, stepped = self.state, self._in_body
        self._require_own_weights()
        if stepped:
            state.schedulers.end_step()
            self.clock.local_step += 1
            if not self._gradients and not self._alone:
                state.replica.copies.end_step()
            if not self.clock.consulted and (name := state.schedulers.astray()):
                self.warn(
                    f"the tracked {name} takes its position from the script, but this worker's steps are no longer "
                    "the planned ones. Pass it int(job.progress * total_steps) instead of a count of your own"
                )
        self._in_step = self._in_body = False
        self._last_of_step = True
        if self._gradients:
            self._gradients.armed = False
        keys = {"learning_rate": number(float(self._optimizers[0].param_groups[0].get("lr") or 0.0))}
        keys["data_seconds"], self.data_seconds = self.data_seconds, 0.0
        state.final = op == "finish" and state.edits.converted()
        if not state.final:
            state.replica.publish()
        due = state.due(stepped, self._ended_epoch, self.rank == 0) if state.begun and not self._alone else []
        if stepped and self.size * self.group.size > 1:
            own = self._gradients.own if self._gradients else None
            state.checks.end_step(own is not None, own or 0.0)
        # The final average must not change a round's mean, or blend what rank 0 has loaded with the other replicas.
        if self.clock.between_rounds:
            is_final = op == "finish" or self.clock.in_last_step
        else:
            is_final = state.final or (op == "finish" and state.edits.since_mark())
        final = state.edits.backup() if is_final and self.rank == 0 and self.size > 1 else None
        if stepped and self.size > 1 and self.rank == 0 and (op == "finish" or self.clock.in_last_step):
            state.edits.note_zeros()
        if stepped and self.calls.slots:
            self.calls.slots.end_step()
        logged = self._take_logged(late=stepped and op == "next" and not self.clock.in_last_step)
        answer = self._request(op, answers, self._gathers.settled(), logged=logged, due=due, **keys)
        state.replica.adopt()
        self._set_members(answer.keys["rank"], answer.keys["size"])
        if op == "next" and self.promoted and not (self._rank_reads.late or self._rank_reads.to_come):
            self.restart("reads its rank only before its loop")
        if answer.keys["op"] == "done":
            self._end_training()
            if final:
                final.restore()
            state.edits.restore_zeros()
        return answer

    def _set_members(self, rank: int, size: int) -> None:
        if rank == 0 and self.rank != 0 and self.clock.plan and not self.done:
            self.state.tracked.take_over()
        self.rank, self.size = rank, size

    def _end_training(self) -> None:
        if not self.state.final:
            self.state.replica.verify()
        self.done = self.state.final = True
        self.clock.progress = 1.0
        self._match_workers(1)
        if not self._alone:
            self.state.edits.mark_final()
        if self.promoted and not self._rank_reads.late:
            self.warn(
                "rank 0 was lost, and the script has asked for its rank only before the loop. Whatever it left to "
                "rank 0 then, such as logging or saving, has not run since. Test job.is_writer each time instead"
            )
        for key in sorted(self.state.replica.copies.absent()):
            self.warn(f"weight_copies names {key!r}, but no optimizer has had that key in its state")
        self.calls.detach()
        if self._warnings or self.logged.held:
            self.send_logged()

    def _begin_step(self, keys: dict[str, Any]) -> None:
        state, clock = self.state, self.clock
        clock.begin_step(keys)
        self._in_step = True
        self._match_workers(workers_to_match(self.size, keys.get("mix_steps", 0)))
        if self._gradients:
            self._gradients.begin_step(keys.get("bucket", 0), alone=self.size == 1)
        if self.size > 1:
            state.checks.begin_step()
            comparable = self._ended_epoch is not None and not clock.disturbed
            state.tracked.begin_step(keys["epoch"], comparable, has_epochs=clock.per_epoch > 0)
        self._ended_epoch = None
        fresh = not state.inherited and not self._hello.get("joins") and (keys["step"] == 0 or self.size > 1)
        if (
            not state.begun
            and self._overrides.reseed
            and (self.size * self.group.size > 1 or not fresh or self._hello.get("use_seed"))
        ):
            view = self._hello.get("view", 0) if fresh else keys["view"]
            self._seeds.separate(
                (self.rank, view, keys["step"], *self._process), keep_torch=fresh and self._seeded_by_rank
            )
        state.begun = True

    def _match_workers(self, workers: float) -> None:
        for moment in self._moments:
            moment.workers = workers if self._overrides.adam_correction else 1

    def _before_optimizer(self, optimizer: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        has_closure = any(map(callable, [*args[1:], kwargs.get("closure")]))
        if self._drops_update and not has_closure:
            optimizer.zero_grad()
            return
        if not self._last_of_step and self.accumulates and not self.done:
            raise Error(
                "optimizer.step() came before the last batch of a step. With global_batch=, or fewer processes than "
                "script.processes, a step may be several batches: "
                "divide the loss by loader.batches_in_step, and step only `if loader.is_last_of_step`"
            )
        if self._gradients and not self.done:
            self._gradients.before_optimizer(has_closure)

    def _update(self) -> bool:
        return bool(self._exchange("update", ("ok", "abandoned")).keys["op"] == "ok")

    def _bucket(self, **keys: Any) -> dict[str, Any]:
        return self._request("bucket", ("ok", "abandoned"), **keys).keys

    def _require_own_weights(self) -> None:
        if self._averaging:
            raise Error("the script trains or finishes inside `with job.averaged()`, whose changes are undone on exit")

    def _exchange(self, op: str, answers: tuple[str, ...], **keys: Any) -> Frame:
        """A request during which the worker may read and write the weights."""
        self._require_own_weights()
        self.state.replica.publish()
        answer = self._request(op, answers, **keys)
        self.state.replica.adopt()
        return answer

    def _request(self, op: str, answers: tuple[str, ...], blob: bytearray | None = None, **keys: Any) -> Frame:
        if self.clock.plan:
            self.state.replica.model.reshard()
        if self._warnings:
            keys["warnings"], self._warnings = self._warnings, []
        self._link.send({"op": op, **keys}, blob)
        while True:
            frame = self._link.receive()
            if frame.keys["op"] in answers:
                self.replay.note(op, frame)
                return frame
            if frame.keys["op"] not in OPS:
                raise Error(
                    f"gg-worker answered `{op}` with {frame.keys}: install it and this package from one release"
                )
            self._link.send(*self.calls.reply(frame))
