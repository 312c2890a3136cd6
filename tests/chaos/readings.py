# SPDX-License-Identifier: Apache-2.0
"""Who has got, read and traded which samples, as the workers' logs tell it (worker/job/sample_log.h). Nothing is judged here."""
import collections
import dataclasses

from bag import Bag


@dataclasses.dataclass
class Reading:
    """Of one epoch in one stay. `known`: what the members knew to be read. `troubled`: the worker had complained of the ring before it
    began. The rest is empty unless the worker has lived to tell it."""
    known: Bag
    part: Bag
    troubled: bool
    told: bool = False
    read: Bag = Bag()
    fillers: Bag = Bag()
    given: Bag = Bag()
    taken: Bag = Bag()


@dataclasses.dataclass(eq=False)
class Worker:
    """From one assignment to the job on. `restored`: view -> epoch -> what it brought there from a checkpoint.
    `inherited`: likewise, from members that left in order."""
    name: str
    stays: list = dataclasses.field(default_factory=list)
    restored: dict = dataclasses.field(default_factory=dict)
    inherited: dict = dataclasses.field(default_factory=dict)


@dataclasses.dataclass(eq=False)
class Stay:
    """Of one worker in one section. `key`: (view, section). `first`: the epoch that it began with. `readings`: by epoch.
    `batches`: the samples of a step, by rank. `ring_paused`: the view keeps samples with their workers."""
    worker: Worker
    key: tuple
    rank: int
    size: int
    first: int
    batches: tuple
    ring_paused: bool
    readings: dict = dataclasses.field(default_factory=dict)
    troubled: bool = False
    finished: bool = False


@dataclasses.dataclass
class Section:
    """`members`: the workers of its view. `stays`: of those who came into it, by rank. `run`: how often the job had begun by then."""
    key: tuple
    size: int
    first: int
    run: int
    members: list
    stays: dict

    def readings(self, epoch):
        return {rank: stay.readings[epoch] for rank, stay in self.stays.items() if epoch in stay.readings}


def sections(records_of):
    """Those that anybody came into, the oldest first. `records_of`: name of a daemon -> its log."""
    members, stays, beginnings = collections.defaultdict(list), collections.defaultdict(dict), set()
    for name, records in records_of.items():
        for record in records:
            message = record["message"]
            if message == "job assigned":
                worker = Worker(name)
            if message in ("job assigned", "job continues with other members"):
                view, rank, size = (int(record[field]) for field in ("view", "rank", "workers"))
                tuning = dict(word.partition("=")[::2] for word in record.get("tuning", "").split())
                ring_paused = tuning.get("ring") == "paused"
                if rank >= 0:  # else it is to join a later one
                    members[view].append(worker)
            elif message == "job running":
                beginnings.add(view)
            elif message in ("samples restored", "samples inherited"):
                pairs = (each.split(":") for each in record["epochs"].split())
                getattr(worker, message.split()[1])[view] = {int(epoch): Bag.parse(text) for epoch, text in pairs}
            elif message == "samples shared":
                batches = tuple(map(int, record["batches"].split(",")))
            elif message == "samples open":
                stay = Stay(worker, (view, int(record["section"])), rank, size, int(record["epoch"]), batches, ring_paused)
                stays[stay.key][rank] = stay
                worker.stays.append(stay)
            elif message == "samples dealt":
                reading = stay.readings[int(record["epoch"])] = Reading(Bag.parse(record["known"]), Bag.parse(record["part"]), stay.troubled)
            elif message == "samples read":
                reading.told = True
                for field in ("read", "fillers", "given", "taken"):
                    setattr(reading, field, getattr(reading, field) + Bag.parse(record[field]))
            elif message.startswith("sample ring problem"):
                stay.troubled = True
            elif message == "job finished":
                stay.finished = True
    found = []
    for key, by_rank in sorted(stays.items()):
        one = by_rank[min(by_rank)]
        found.append(Section(key, one.size, one.first, sum(view <= key[0] for view in beginnings), members[key[0]], by_rank))
    return found
