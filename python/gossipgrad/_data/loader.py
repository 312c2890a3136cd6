# SPDX-License-Identifier: Apache-2.0
"""The loop over the batches that the job gives this worker, and that over its epochs or rounds."""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Iterator
from typing import Any

from .._base.errors import JobError, UsageError, require_count
from .._protocol.messages import Frame, Message, Plan
from .._session.session import Phase, Session
from .length import Length
from .prefetch import Lookahead, is_progress_bar
from .shard import Shard
from .streams import ENDLESS

_PLAIN = "To validate or to look at a batch, use a plain DataLoader"
_LEFT = (
    "the loop over the loader was left early, or is nested in itself. The other workers count on this one to read "
    f"its share of the epoch: to stop early, leave both loops and call job.finish(). {_PLAIN}"
)
_END = object()


def behind_in_epochs(owner: str, joins: bool) -> RuntimeError:
    """Returns the error of a process whose range() begins behind the job. `owner` has the epochs() to use instead."""
    message = (
        "this worker has joined or resumed after the first epoch, but its script counts the epochs itself, so their "
        f"numbers would be wrong. Loop over {owner}.epochs() instead of range(); the job's checkpoints stay valid"
    )
    # One of the package's own errors would fail the job, although its other workers count right.
    return RuntimeError(f"gossipgrad: {message}") if joins else UsageError(message)


class _Loop:
    """One loop over the loader. Counts are in batches."""

    def __init__(self, length: int) -> None:
        self.length = length  # len(loader) at its start
        self.taken = 0
        self.in_step = 0  # of the present step, that have not begun
        # What a prefetcher has taken before it begins. False marks a spare batch, which belongs to no step.
        self.held: deque[bool] = deque()
        self.is_read = False  # a prefetcher has got the last batch
        self.is_over = False  # the worker has no further step for it


def _option(name: str) -> Any:
    """An attribute of the DataLoader inside, which scripts read or set."""
    return property(
        lambda self: getattr(self._shard.loader, name), lambda self, value: setattr(self._shard.loader, name, value)
    )


class Loader:
    """Made by job.loader(). Each loop over it is the job's next epoch or round."""

    collate_fn, num_workers, pin_memory = _option("collate_fn"), _option("num_workers"), _option("pin_memory")

    def __init__(self, session: Session, dataset: Any, length: Length, shard: Shard) -> None:
        if shard.samples == ENDLESS and not length.steps:
            raise UsageError(f"this {type(dataset).__name__} has no length: use job.loader(steps=) and job.rounds()")
        self.dataset, self.batch_size, self.drop_last = dataset, length.batch_size, shard.fill
        self.sampler, self.batch_sampler = shard.samplers
        self._is_last, self._is_followed = True, False  # The script has asked whether a batch is the last.
        self._batches_in_step = shard.batches_of(length.width * length.batch_size * length.accumulate)
        self._global_batch = length.fixed_batch(session.worker.replicas)
        self._session, self._worker, self._length, self._shard = session, session.worker, length, shard
        self._pending: Frame | None = None  # a step that has begun, but of which the script has no batch yet
        self._in_epochs = False  # job.epochs() has begun
        self._own_epochs: Iterator[int] | None = None  # if the script does not call it
        self._loops_begun, self._epochs = 0, length.epochs or 1
        self._may_loop = False  # it has yielded an epoch whose loop has not begun
        self._loop: _Loop | None = None  # that has begun and is not complete
        self._told: set[int] = set()  # by len()
        self._promised: int | None = None  # for this loop, or the next
        self._lookahead: Lookahead | None = None
        session.end_loop = self._end_held_loop

    @property
    def is_last_of_step(self) -> bool:
        """Whether the present batch is the last of its step, so that optimizer.step() is due after it."""
        self._is_followed = True
        return self._is_last

    @property
    def batches_in_step(self) -> int:
        """The batches of the present step on this worker. A faster machine has more. Divide the loss by it."""
        self._session.weights.may_divide = True
        return self._batches_in_step

    def _workers(self) -> int:
        """Slices and a global batch must not depend on when a worker has joined."""
        return self._worker.replicas if self._length.sliced or self._global_batch else self._worker.size

    @property
    def _per_step(self) -> int:
        """The batches of a whole step with this worker's present share, or with an even one before the first."""
        if self._shard.view_samples:
            return self._shard.step_batches
        workers = self._workers()
        return self._shard.batches_of(-(-self._length.step_samples(workers) // workers))

    def __len__(self) -> int:
        """This worker's batches in an epoch with its present share, or more if it has taken over those of others.

        A loop for which the script has asked this is no longer: new shares wait for its end, and after a fault it
        leaves samples to the next. Only the last loop of a script that counts its epochs itself has none, and grows.
        """
        if self._shard.samples == ENDLESS:
            raise TypeError("a stream without a length gives a loader without one")
        self._session.script.asked_length = True
        length = self._length_of(self._loop) if self._loop else self._next_length()
        caps = self._length.cap_at_len
        # A progress bar can overrun, while a cut may cost a further loop.
        if caps is not None or not is_progress_bar(sys._getframe(1)):
            self._promised = None if caps is False else length
            self._told.add(length)
            if self._loop:
                self._hold_shares()
        return length

    def _hold_shares(self) -> None:
        """Call inside a loop. A script that counts its epochs itself asks before the loop's shares are known."""
        if self._promised is not None:
            self._session.keeps_length = True
            self._session.keeps_share |= self._own_epochs is not None

    def _length_of(self, loop: _Loop) -> int:
        if self._has_next_loop():
            return loop.length
        return max(loop.length, loop.taken - sum(loop.held) + loop.in_step + self._shard.batches_left)

    def _next_length(self) -> int:
        session, shard = self._session, self._shard
        step_samples = shard.view_samples or self._length.step_samples(self._workers())
        steps = -(-shard.samples // step_samples)
        is_running = self._in_epochs and not session.done
        behind = session.state.epoch - shard.epoch if is_running else 0
        if not is_running or (session.clock.in_rounds and not (behind and shard.left)):
            return max(steps * self._per_step, 0 if session.done else shard.batches_left)
        spare = behind * self._lookahead.depth if self._lookahead and shard.left else 0
        loop_steps = -(-session.clock.plan["samples"] // step_samples)
        return max(steps, shard.steps_left + behind * loop_steps) * self._per_step + spare

    def __iter__(self) -> Iterator[Any]:
        loop = self._begin_loop()
        try:
            yield from self._batches(loop)
        finally:
            if self._loop is loop:
                self._shard.release()
                self._session.note_trained()

    def epochs(self, start: int = 0) -> Iterator[int]:
        """The same as job.epochs().

        Args:
            start: The first epoch.

        Raises:
            UsageError: As for job.epochs().
        """
        if self._length.sliced:
            raise UsageError("a loader with steps= or round_steps= has rounds, not epochs: loop over job.rounds()")
        return self._loops(start, {})

    def rounds(self, start: int = 0) -> Iterator[int]:
        """The same as job.rounds().

        Args:
            start: The first round.

        Raises:
            UsageError: As for job.rounds().
        """
        return self._loops(start, {"rounds": True})

    def _loops(self, start: int, kind: Plan) -> Iterator[int]:
        require_count("start", start, 0)
        session = self._session
        if self._in_epochs:
            raise UsageError("a job has one loop over job.epochs() or job.rounds(), and it has begun already")
        self._in_epochs = True
        if self._own_epochs is None:
            self._promised = None  # that was for a schedule
        samples = self._shard.samples
        plan, steps, per_epoch = self._length.plan(0 if samples == ENDLESS else samples, self._workers())
        self._shard.offset_of = lambda epoch: epoch * plan["samples"]
        session.updates.accumulates = bool(self._length.global_batch) or self._per_step > self._length.accumulate
        plan.update(self._shard.share_plan(self._global_batch))
        start = min(start, plan["epochs"])
        session.open({**plan, **kind}, steps, per_epoch, start, dataset=self.dataset, stream=self._shard.look())
        state = session.state
        while not session.done:
            if self._may_loop:
                raise UsageError(f"epoch {state.epoch} had no loop over the loader; to stop early, call job.finish()")
            if self._loop:
                self._end_left_loop(self._loop)
            elif (answer := self._next()).keys["op"] == "step":
                self._may_loop = True
                if self._own_epochs is None:
                    self._promised = None  # That was asked after the last loop, and for its shares.
                if state.epoch >= plan["epochs"]:  # the script's schedule has ended, perhaps at 0
                    state.schedulers.reopen_epoch()
                state.epoch = min(max(state.epoch, answer.keys["epoch"]), plan["epochs"] - 1)
                yield state.epoch
        session.finish()

    def _next(self) -> Frame:
        """A `step` stays pending until it is begun."""
        if self._pending:
            return self._pending
        if self._global_batch and self._session.phase is Phase.IN_STEP and not self._is_followed:
            self._session.keeps_share = True  # It counts the batches of a step itself.
        self._session.room = self._room()
        answer = self._session.next()
        if answer.keys["op"] == "step":
            self._pending, loop = answer, self._loop
            if self._shard.deal(answer, bool(loop and loop.held)) and loop:
                loop.held = deque([False] * len(loop.held))
        return answer

    def _room(self) -> list[int]:
        ends_together = self._global_batch or self._session.clock.in_rounds
        if not (ends_together and self._loop and self._promised is not None and self._has_next_loop()):
            return []
        left = max(0, self._promised - self._loop.taken)
        return [self._session.state.epoch, left, self.batch_size * self._worker.group.size]

    def _begin_loop(self) -> _Loop:
        if not self._in_epochs:
            if self._length.sliced:
                raise UsageError(f"with steps= or round_steps=, put this loop inside `for _ in job.rounds()`. {_PLAIN}")
            self._own_epochs = self.epochs()
        if self._own_epochs is not None:
            self._begin_own_epoch(self._own_epochs)
        elif self._loop:
            raise UsageError(_LEFT)
        elif not self._may_loop:
            raise UsageError(f"the loader can be read only once in each of job.epochs(). {_PLAIN}")
        self._may_loop, self._loop = False, _Loop(self._promised or self._next_length())
        self._hold_shares()
        return self._loop

    def _begin_own_epoch(self, epochs: Iterator[int]) -> None:
        epoch = None if self._session.done else next(epochs, None)
        if self._loops_begun >= self._epochs:
            raise UsageError(f"the loader can be read only once for each of its epochs={self._loops_begun}. {_PLAIN}")
        if epoch and not self._loops_begun:
            raise behind_in_epochs("job", self._worker.hello.get("joins", False))
        self._loops_begun += 1

    def _batches(self, loop: _Loop) -> Iterator[Any]:
        if self._lookahead is None:
            self._lookahead = Lookahead(self._session.state.replica.model, self._length.prefetched, self._after_update)
        self._lookahead.begin_loop()
        while self._loop is loop:
            if loop.taken:
                self._lookahead.note_read()
            if loop.taken and self._lookahead.depth:
                if loop.taken > self._lookahead.depth:
                    self._begin_held(loop)
                batch = self._fetch_ahead(loop)
            else:
                while loop.held:  # it was no prefetcher after all
                    self._begin_held(loop)
                if not self._continues(loop) or (not loop.in_step and self._is_full(loop)):
                    self._end_loop()
                    return
                self._begin_batch(loop)
                batch = self._shard.fetch(_END)
            if batch is _END:
                loop.is_read = True
                return
            loop.taken += 1
            yield batch

    def _is_full(self, loop: _Loop) -> bool:
        """Returns whether the pending step would make the loop longer than it was told, on any worker."""
        ends_for_all = self._next().keys.pop("ends_loop", False) and self._has_next_loop()
        return ends_for_all or self._exceeds(loop.taken + min(self._shard.step_batches, self._shard.batches_left))

    def _fetch_ahead(self, loop: _Loop) -> Any:
        shard = self._shard
        beyond = sum(loop.held) - loop.in_step  # the present step
        rest_of_step = -beyond % shard.step_batches or min(shard.step_batches, shard.batches_left - beyond)
        if loop.is_over or (beyond >= 0 and self._exceeds(loop.taken + max(1, rest_of_step))):
            return _END
        is_dealt = beyond < shard.batches_left
        if not is_dealt and shard.epoch >= self._session.state.epoch:
            return _END
        # The loop's own epoch is dealt only once the rest of an earlier one is trained, so spare batches bridge that.
        loop.held.append(is_dealt)
        return shard.fetch(_END) if is_dealt else shard.fetch_again()

    def _has_next_loop(self) -> bool:
        return self._loops_begun < self._epochs

    def _exceeds(self, batches: int) -> bool:
        return self._has_next_loop() and self._promised is not None and batches > self._promised

    def _continues(self, loop: _Loop) -> bool:
        loop.is_over = loop.is_over or self._session.done or not (loop.in_step or self._has_step())
        return not loop.is_over

    def _has_step(self) -> bool:
        """Ends the present step. Returns whether the next belongs to this loop's epoch, or an earlier one."""
        session = self._session
        while not session.done:
            keys = self._next().keys
            if keys["op"] == "step":
                return keys["epoch"] <= session.state.epoch
            if session.done or keys["epoch"] >= session.state.epoch:
                break
        return False

    def _begin_held(self, loop: _Loop) -> None:
        continues = self._continues(loop)
        if loop.held.popleft() and continues:
            self._begin_batch(loop)
        else:
            self._is_last = True  # so that the script clears its gradients
            self._session.begin_spare(continues)

    def _begin_batch(self, loop: _Loop) -> None:
        first = not loop.in_step
        if first:
            self._batches_in_step = loop.in_step = self._begin_step(self._next().keys)
        loop.in_step -= 1
        self._is_last = not loop.in_step
        self._session.begin_batch(first, self._is_last)

    def _begin_step(self, keys: Message) -> int:
        shard, clock, self._pending = self._shard, self._session.clock, None
        if not shard.left or keys["epoch"] != shard.epoch:
            raise JobError(f"gg-worker began step {clock.step} without samples for it")
        if not clock.in_rounds:
            left = keys.get("left", shard.left * self._worker.size)
            if self._global_batch:  # A lost worker's samples, which this step makes up, must not set a schedule back.
                left = min(left, shard.samples - keys["step"] % keys["steps_per_epoch"] * shard.view_samples)
            epochs = shard.epoch + max(0.0, 1 - left / shard.samples)
            clock.progress = max(clock.progress, epochs / clock.plan["epochs"])
        return shard.begin_step()

    def _after_update(self) -> None:
        """A prefetcher asks for nothing more while its last batches are trained."""
        if (loop := self._loop) and loop.is_read:
            (self._begin_held if loop.held else self._end_left_loop)(loop)

    def _end_held_loop(self) -> None:
        if self._loop and self._loop.is_read:
            self._end_left_loop(self._loop)
        is_complete = self._loop is None or self._loop.taken in self._told
        if is_complete and self._shard.left and self._loops_begun == self._epochs and not self._session.done:
            self._worker.warn(
                "the last loop has ended at len(loader), and samples of a lost worker stay unread. Loop over "
                "job.epochs() instead of range(): it adds a loop for them"
            )

    def _end_left_loop(self, loop: _Loop) -> None:
        if not (loop.is_read or loop.taken in self._told) and (loop.in_step or self._shard.left):
            raise UsageError(_LEFT)
        if loop.held and loop.in_step:
            self._worker.warn(
                "a prefetcher holds several batches and a step has several, so loader.is_last_of_step is wrong at the "
                "end of a loop. Prefetch one batch, and pass num_workers= for more"
            )
        while loop.held:
            self._begin_held(loop)
        if not loop.is_over:
            self._has_step()
        self._end_loop()

    def _end_loop(self) -> None:
        self._loop = self._promised = None
        session = self._session
        is_cut = self._pending is not None and self._pending.keys["epoch"] <= session.state.epoch
        if is_cut and session.clock.in_rounds and self._worker.size > 1 and not session.unite():
            self._worker.warn(
                "the workers could not meet at the end of a round that a fault has cut short, so the code behind "
                "that loop has this worker's replica instead of the mean"
            )
        self._shard.release()
        session.note_trained()
        session.end_epoch()
        if self._lookahead and self._worker.size > 1:
            self._lookahead.end_loop(self._warn_of_late_updates)

    def _warn_of_late_updates(self) -> None:
        if self._session.phase is not Phase.CLOSED:
            self._worker.warn(
                "the script trains after its loop over the loader has ended, as with list(loader) or a prefetcher of "
                "over 8 batches. Those steps are not mixed, and a lost worker's samples are not read again. Train "
                "inside the loop and pass num_workers= to read ahead, or give the prefetcher's depth as prefetched="
            )
