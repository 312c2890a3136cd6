# SPDX-License-Identifier: Apache-2.0
"""Whether each epoch has read every sample of the training set once, from what the workers say in their logs: a bit for each sample that
they have read of an epoch, whenever they come to its end. An epoch is judged by the last view that came to its end. What the program does
not promise (docs/elasticity.md, ADR 16 and 24) is excused for that epoch alone, and reported."""
import collections
import dataclasses
import functools
import operator

IN_LOCKSTEP = ("allreduce", "allreduce-layerwise", "reduce-scatter")
EPOCHS_LEFT_OPEN = 10  # worker/train/trainer.cc
TRADES_IN_FLIGHT = 4  # worker/trade/sample_ring.h


@dataclasses.dataclass
class View:
    """Workers are (name, number of its assignment to the job). `reads`: epoch -> worker -> bits. `begins`: the job, or a restart of it."""
    members: set = dataclasses.field(default_factory=set)
    finished: set = dataclasses.field(default_factory=set)
    reads: dict = dataclasses.field(default_factory=dict)
    begins: bool = False
    trained: bool = False


def check(records_of, plan):
    """(problems, what is excused) as texts. `records_of`: name of a daemon -> its log."""
    views = _views(records_of)
    problems, excused = [], []
    for number in range(1, plan.epochs + 1):
        if not any(number in view.reads for view in views):
            problems.append(f"epoch {number}: nobody came to its end")
            continue
        epoch = Epoch(number, views, plan)
        for what, count, (most, why) in (("were read by nobody who told of it", epoch.unread(), epoch.may_be_unread()),
                                         ("were read twice, beyond full batches", epoch.doubled(), epoch.may_be_doubled())):
            text = f"epoch {number}: {count} of {plan.samples} samples {what}"
            if count > most:
                problems.append(f"{text}; {most} may be")
            elif count > 0:
                excused.append(f"{text}: {why}")
    return problems[:3] + ([f"and {len(problems) - 3} more"] if len(problems) > 3 else []), excused


class Epoch:
    """`span`: the views in which it can have been read, up to `last`; `later`: those after that came to the end of any."""

    def __init__(self, number, views, plan):
        self.number, self.views, self.plan = number, views, plan
        self.batch, self.ring = plan.settings["train.batch_size"], plan.settings["data.exchange"] == "ring"
        told = [index for index, view in enumerate(views) if number in view.reads]
        first = next((index for index, view in enumerate(views[:told[0] + 1]) if number - 1 in view.reads), 0)
        self.span, self.last = views[first:told[-1] + 1], views[told[-1]]
        self.later = [view for view in views[told[-1] + 1:] if view.reads]

    def unread(self):
        everybody = (bits for view in self.span for bits in view.reads.get(self.number, {}).values())
        return self.plan.samples - functools.reduce(operator.or_, everybody).bit_count()

    def doubled(self):
        """Of those who were there at its end: what a lost worker had read is read again on purpose."""
        return sum(bits.bit_count() for bits in self.last.reads[self.number].values()) - self._part(self.last) * len(self.last.members)

    def may_be_unread(self):
        """(samples, why): the parts of members that went without a word of this epoch, where the others could not go back to it."""
        left = self.last.members - (self.later[0].members if self.later else self.last.finished)
        gone = left - self.last.reads[self.number].keys()
        if self._closed_without_them():
            most, why = self._in_doubt(self.last) if gone or (left and self.later) else 0, "the others were past it when they heard of the loss of"
        else:
            gone = {worker for worker in gone if self._was_in_it(worker)}
            most, why = 0, "its end was the last moment of"
        most += sum(self._part(view) for worker in gone for view in self.span if worker in view.members)
        return most, f"{why} {', '.join(sorted(name for name, _ in gone or left))}"

    def may_be_doubled(self):
        """(samples, why)"""
        everything = self.plan.samples * len(self.last.members)
        if any(view.begins and view is not self.views[0] for view in self.span):
            return everything, "the job began again, and a checkpoint has what all have read"
        for worker in self.last.members:
            there = [worker in view.members for view in self.span if view.trained or view.reads]
            if there != sorted(there):
                return everything, f"{worker[0]} has trained apart from the others"
        filled_up = sum(self.batch * len(view.members) for view in self.span) if len(self.span) > 1 else 0
        return filled_up + sum(map(self._in_doubt, self.span[:-1])), "it was dealt anew, with batches filled up and trades in doubt"

    def _closed_without_them(self):
        if self.plan.method["algorithm"] in IN_LOCKSTEP:
            return False
        return not self.ring or not self.later or self.number + EPOCHS_LEFT_OPEN <= max(self.last.reads)

    def _was_in_it(self, worker):
        """It has told of the epoch before, or its view began with this one."""
        return self.number == min(self.last.reads) or worker in self.last.reads.get(self.number - 1, {})

    def _part(self, view):
        """What one member reads of a whole epoch: all take equally many steps."""
        return -(-self.plan.samples // (self.batch * len(view.members))) * self.batch

    def _in_doubt(self, view):
        return TRADES_IN_FLIGHT * self.batch * len(view.members) if self.ring else 0


def _views(records_of):
    """Those that anybody has trained or met in, the oldest first."""
    views, entered = collections.defaultdict(View), set()
    for name, records in records_of.items():
        assignments, number = 0, None
        for record in records:
            message = record["message"]
            if message == "job assigned":
                assignments, number = assignments + 1, int(record["view"])
                if int(record["rank"]) >= 0:  # else it is to join a later one
                    views[number].members.add((name, assignments))
            elif message == "job running":
                views[number].begins = True
                entered.add(number)
            elif message == "job goes on with other members":
                number = int(record["view"])
                views[number].members.add((name, assignments))
                entered.add(number)
            elif message == "first step done":
                views[number].trained = True
            elif message == "samples read":
                views[number].reads.setdefault(int(record["epoch"]), {})[name, assignments] = int(record["bits"], 16)
            elif message == "job finished":
                views[number].finished.add((name, assignments))
    return [views[number] for number in sorted(entered)]
