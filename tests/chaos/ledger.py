# SPDX-License-Identifier: Apache-2.0
"""Whether each epoch has read every sample once. Each further reading, and each sample that was not read, must follow from what the workers'
logs say of this very sample, and is booked under its cause; anything else is a problem. The rules stand in README.md."""
import collections
import dataclasses

import readings
from bag import Bag, total

EPOCHS_LEFT_OPEN = 10  # at least: worker/engine/open_epochs.h

ONCE = "read"
FILLER = "again: to fill a last batch"
GONE = "again: its reader was gone"
APART = "again: its reader was apart"
RESTART = "again: the job went back"
RING_TWICE = "again: a trade was half done"
RING_UNREAD = "unread: a trade was half done"
LEFT = "unread: its owner was lost"
UNTOLD = "unknown: its owner died reading"
CAUSES = (ONCE, FILLER, GONE, APART, RESTART, RING_TWICE, RING_UNREAD, LEFT, UNTOLD)


@dataclasses.dataclass
class Job:
    """`batch`: the largest that a worker may take."""
    samples: int
    epochs: int
    batch: int
    ring: bool


class Ledger:
    """`totals`: cause -> samples. `unread`: (epoch, cause, Bag) for what nobody has told to have read. `problems`: texts."""

    def __init__(self, records_of, job):
        self.job, self.everything = job, Bag.of_bits((1 << job.samples) - 1)
        self.totals, self.unread, self.problems = collections.Counter(), [], []
        self.sections = readings.sections(records_of)
        for section in self.sections:
            for stay in section.stays.values():
                self._check_stay(section, stay)
        for epoch in range(1, job.epochs + 1):
            self._check_epoch(epoch)
        self.totals = {cause: self.totals[cause] for cause in CAUSES if self.totals[cause]}

    def _require(self, true, place, epoch, otherwise):
        """`place`: a section or a stay."""
        if not true:
            who = f", {place.worker.name}" if isinstance(place, readings.Stay) else ""
            self.problems.append(f"epoch {epoch}, view {place.key[0]}.{place.key[1]}{who}: {otherwise}")

    def _none(self, samples, place, epoch, what):
        self._require(not samples, place, epoch, f"{len(samples)} samples {what}, such as {samples.indices()[:3]}")

    def _due(self, stay, reading):
        """How many samples it reads, fillers included: all members take equally many steps, and no more than are needed."""
        return -(-(self.job.samples - len(reading.known)) // sum(stay.batches)) * stay.batches[stay.rank]

    def _parts(self, samples: int, batches: tuple[int, ...]) -> list[int]:
        """Returns the sizes of the members' parts, as core/apportion.h defines them."""
        if samples < len(batches):
            return [int(rank < samples) for rank in range(len(batches))]
        parts = [samples * batch // sum(batches) for batch in batches]
        by_rest = sorted(range(len(batches)), key=lambda rank: -(samples * batches[rank] % sum(batches)))
        for rank in by_rest[:samples - sum(parts)]:
            parts[rank] += 1
        while 0 in parts:
            parts[parts.index(max(parts))] -= 1
            parts[parts.index(0)] = 1
        return parts

    def _rings(self, stay):
        return self.job.ring and stay.size > 1 and not stay.ring_paused

    def _complete(self, stay, reading):
        return reading.told and len(reading.read) + len(reading.fillers) == self._due(stay, reading)

    def _on_ring(self, stay, before):
        """Its readings before that epoch in which samples travelled."""
        if stay is None or not self._rings(stay):
            return []
        return [reading for epoch, reading in stay.readings.items() if epoch < before and not reading.known]

    def _trade(self, stay):
        return min(*stay.batches, *self._parts(self.job.samples, stay.batches))

    def _settled(self, stay, before):
        """Whether it has completed a trade for each step before that epoch."""
        earlier = self._on_ring(stay, before)
        steps = sum(self._due(stay, reading) for reading in earlier) // stay.batches[stay.rank]
        return sum(len(reading.taken) for reading in earlier) == steps * self._trade(stay)

    def _check_stay(self, section, stay):
        agreed = {other.batches for other in section.stays.values()} == {stay.batches}
        self._require(agreed and max(stay.batches) <= self.job.batch, stay, stay.first, f"it divides a step as {stay.batches}")
        epochs = list(stay.readings)
        end = self.job.epochs + 1 if stay.finished else section.first + len(epochs)
        self._require(epochs == list(range(section.first, end)), stay, section.first, f"it has read epochs {epochs}")
        closed = max(earlier.first for earlier in stay.worker.stays if earlier.key <= stay.key)
        self._require(stay.first == closed, stay, stay.first, f"it has gone back, from a view that began with epoch {closed}")
        held = None
        for epoch, reading in stay.readings.items():
            self._check_reading(stay, epoch, reading)
            if stay.finished or epoch != epochs[-1]:
                self._require(self._complete(stay, reading), stay, epoch, "it went on, and had not taken the steps that were due")
            if not reading.known:
                if held is not None:
                    self._none(reading.part ^ held, stay, epoch, "have come or gone without a trade")
                held = reading.part + reading.taken - reading.given

    def _check_reading(self, stay, epoch, reading):
        share = self._parts(self.job.samples - len(reading.known), stay.batches)[stay.rank]
        self._require(len(reading.part) == share, stay, epoch, f"its part has {len(reading.part)} samples, not {share}")
        if stay.ring_paused:
            self._none(reading.given + reading.taken, stay, epoch, "have travelled while the ring was paused")
        room = self._due(stay, reading) - len(reading.part)
        self._require(len(reading.fillers) <= room, stay, epoch, f"{len(reading.fillers)} fillers, where its batches have room for {room}")
        self._require((len(reading.read) + len(reading.fillers)) % stay.batches[stay.rank] == 0, stay, epoch, "it has read no whole batches")
        foreign, missed = reading.read - reading.part, reading.part - reading.read
        if not reading.known and not self._settled(stay, epoch):
            self._require(reading.troubled, stay, epoch, "it began before its trades were done, and did not say so")
            foreign, missed = foreign - reading.taken, missed - reading.given
        self._none(foreign, stay, epoch, "were read beyond its part")
        if self._complete(stay, reading):
            self._none(missed, stay, epoch, "of its part were not read")

    def _check_epoch(self, epoch):
        dealt = [section for section in self.sections if section.readings(epoch)]
        if not dealt:
            self.problems.append(f"epoch {epoch}: nobody has begun it")
            return
        seen, earlier = Bag(), []
        for section in dealt:
            self._check_known(section, epoch, seen)
            self._check_deal(section, epoch)
            now = section.readings(epoch)
            read, fillers = total(each.read for each in now.values()), total(each.fillers for each in now.values())
            self._book_repeats(section, read.once() & seen, earlier)
            self.totals[RING_TWICE] += len(read.repeats())  # the checks of deal and readings leave no other way
            self.totals[FILLER] += len(fillers) - len(fillers.once() - read - seen)
            seen = (seen + read + fillers).once()
            earlier += [(section.run, section.stays[rank].worker, each.read + each.fillers) for rank, each in now.items()]
        self.totals[ONCE] += len(seen)
        self._book_unread(dealt[-1], epoch, seen)

    def _brought(self, section, epoch):
        """What its members have read themselves, or have from a checkpoint or a member that left."""
        brought = Bag()
        for worker in section.members:
            if views := [view for view in worker.restored if view <= section.key[0]]:
                brought += worker.restored[max(views)].get(epoch, Bag())
            brought += total(read.get(epoch, Bag()) for view, read in worker.inherited.items() if view <= section.key[0])
            own = [stay.readings[epoch] for stay in worker.stays if stay.key < section.key and epoch in stay.readings]
            brought = (brought + total(reading.read + reading.fillers for reading in own)).once()
        return brought

    def _check_known(self, section, epoch, seen):
        brought = self._brought(section, epoch)
        self._none(brought - seen, section, epoch, "that nobody has read are in a checkpoint")
        for known in {reading.known for reading in section.readings(epoch).values()}:
            self._none(brought - known, section, epoch, "that members had read were dealt again")
            self._none(known - brought, section, epoch, "that no member had read were not dealt")

    def _check_deal(self, section, epoch):
        """The parts and what is known have nothing in common, and everything together, but for trades that are half done."""
        now = section.readings(epoch)
        known = now[min(now)].known
        held = known + total(reading.part for reading in now.values())
        twice = nowhere = Bag()
        if not known and not all(self._settled(section.stays[rank], epoch) for rank in now):
            twice, nowhere = self._half_traded(section, epoch)
        self._none(held - self.everything - twice, section, epoch, "were dealt twice")
        if len(now) == section.size:
            self._none(self.everything - held - nowhere, section, epoch, "were dealt to nobody")

    def _half_traded(self, section, epoch):
        """When they began the epoch: (what one had taken and its neighbour not given up, what one had given up and its neighbour not taken)"""
        twice = nowhere = Bag()
        for rank in range(section.size):
            taken = total(reading.taken for reading in self._on_ring(section.stays.get(rank), epoch))
            given = total(reading.given for reading in self._on_ring(section.stays.get((rank + 1) % section.size), epoch))
            ahead, behind = taken - given, given - taken
            whole = all(len(samples) % self._trade(next(iter(section.stays.values()))) == 0 for samples in (ahead, behind))
            self._require(whole, section, epoch, f"rank {rank} has taken other samples than its neighbour gave")
            twice, nowhere = twice + ahead, nowhere + behind
        return twice, nowhere

    def _book_repeats(self, section, again, earlier):
        """By who had read them last, who is no member: else they were known."""
        for run, worker, read in reversed(earlier):
            if theirs := again & read:
                returns = any(worker in later.members for later in self.sections if later.key > section.key)
                self.totals[RESTART if run != section.run else APART if returns else GONE] += len(theirs)
                again -= theirs

    def _book_unread(self, last, epoch, seen):
        """`last`: the section that has dealt the epoch last."""
        now = last.readings(epoch)
        if self.everything - total(reading.known + reading.read + reading.fillers for reading in now.values()):
            self._require(self._rightly_closed(last, epoch), last, epoch, "it was not read to its end, and not gone back to")
        owned = {UNTOLD: total(reading.part for reading in now.values() if not reading.told),
                 LEFT: total(reading.part for rank, reading in now.items() if not self._complete(last.stays[rank], reading))}
        if len(now) < last.size:
            owned[LEFT] += self.everything - total(reading.part for reading in now.values())
        unread = self.everything - seen
        if unread and not all(self._settled(last.stays[rank], epoch) for rank in now):
            owned[RING_UNREAD] = self._half_traded(last, epoch)[1] + total(reading.part & reading.given for reading in now.values())
        for cause, samples in owned.items():
            if theirs := unread & samples:
                self.unread.append((epoch, cause, theirs))
                self.totals[cause] += len(theirs)
                unread -= theirs
        self._none(unread, last, epoch, "were read by nobody")

    def _rightly_closed(self, last, epoch):
        """All who went on behind the epoch were past it for good, or one came from a view that had closed it, or the job was finished without another view."""
        after = next((section for section in self.sections if section.key > last.key and section.first > epoch), None)
        stays = [stay for section in self.sections for stay in section.stays.values()]
        if after is None:
            return any(stay.finished for stay in stays)
        if self._brought(after, epoch) == self.everything:  # a meeting for a checkpoint closes it without another deal
            return True
        before = [own[-1] for worker in after.members if (own := [stay for stay in worker.stays if stay.key < after.key])]
        if not before:  # they begin with a checkpoint
            return any(self._past(stay, epoch) for stay in stays if stay.key < after.key)
        return any(stay.first > epoch for stay in before) or all(self._past(stay, epoch) for stay in before)

    def _past(self, stay, epoch):
        def closes(later, reading):
            came_round = not reading.known and self._settled(stay, min(later + 1, self.job.epochs))  # the last does not wait for it
            return not self._rings(stay) or came_round or later >= epoch + EPOCHS_LEFT_OPEN

        return any(later >= epoch and self._complete(stay, reading) and closes(later, reading) for later, reading in stay.readings.items())
