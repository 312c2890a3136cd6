# SPDX-License-Identifier: Apache-2.0
"""The keys of the messages. worker/script/protocol/README.md gives their meaning, and says which `op` has which."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict

VERSION = 4
RequestOp = Literal["open", "gather", "next", "bucket", "mix", "update", "average", "finish", "log", "error"]
AnswerOp = Literal["opened", "step", "epoch_end", "done", "gathered", "alone", "again", "ok", "abandoned"]
CallOp = Literal[
    "fetch", "evict", "attach", "slot", "fresh", "signs", "get_state", "set_state", "measure", "save", "load", "locate"
]


class Plan(TypedDict, total=False):
    """The keys of `open` that say how long the job is."""

    epochs: int
    steps: int
    samples: int
    last_samples: int
    dataset: int
    batch_size: int
    global_batch: int
    least_batch: int
    width: int
    rounds: bool
    lengths: list[int]
    # With `lengths`, and only for the script that resumes a checkpoint.
    records: int
    step_samples: int
    first_round: int


class Request(Plan, total=False):
    """From the script: a request, or the reply to a call."""

    op: RequestOp | Literal["describe", "start", "saved", "listen", "state", "refused"]
    warnings: list[str]
    version: int  # in `open`, and in each request of an unchanged DDP program
    # open
    weights: list[dict[str, Any]]
    buffers: list[dict[str, Any]]
    unmixed_buffers: bool
    mirrored: bool
    scratch: int
    layout: str
    codec: str
    momentum: str
    momentum_obstacle: str
    first_moments: bool
    second_moments: bool
    cuts: list[list[int]]
    has_16_bits: bool
    start: int  # these two also in the reply to `locate`
    start_read: int
    processes: int
    set_up_results: str
    # open, describe
    device: str
    traits: dict[str, str]
    # next, finish, log
    logged: dict[str, float | str]
    due: list[str]
    learning_rate: float | str
    data_seconds: float
    loading_seconds: float
    has_room: bool
    has_rare_rows: bool
    leaving: bool
    room: list[int]
    resizes: Literal["between_loops", "never"]
    notes: str
    # listen and next of an unchanged DDP program
    deadline: float
    messages: int
    waited: float
    parameters: int
    bits: int
    site: str
    step: int  # also in `saved`
    time: float
    # start
    loaded: bool
    first_step: int
    total_steps: int
    saves_on_notice: bool
    # gather, average
    repeats: bool
    # bucket
    ready: int
    needed: int
    # mix
    what: Literal["moments", "weights"]
    # error, refused
    message: str
    may_retry: bool
    # state; next of an unchanged DDP program
    bytes: int | list[int]
    detached: bool


class Hello(TypedDict, total=False):
    version: int
    rank: int
    size: int
    view: int
    mixes: bool
    seed: int
    use_seed: bool
    joins: bool
    set_up_results: str
    replicas: int
    processes: int
    sync: Literal["none", "gradients"]
    final_average: bool
    identical_replicas: bool
    traits: bool
    # Only in what a restarted script gets from its predecessor.
    restarted: str
    final_broadcasts: int


class BucketLayout(TypedDict):
    """As worker/exchange/fresh/layout.h. A section has the offsets of its scales and codes, and its bits."""

    range: list[int]
    weights: list[int]
    first: list[int]
    second: list[int]
    update: list[int]
    widths: int
    second_steps: int
    moments_bytes: int
    update_bytes: int


class Message(Hello, total=False):
    """From the worker: an answer, or a call. They share `rank`, `size`, `view` and `seed` with `hello`."""

    op: Literal["hello", "stop"] | AnswerOp | CallOp
    # opened
    bytes: int
    weights: list[int]
    buffers: list[int]
    gradients: list[int]
    second_moments: list[int]
    scratch: int
    # step, epoch_end
    step: int
    highest_step: int
    epoch: int
    steps_per_epoch: int
    total_steps: int
    batch_size: int
    deal: bool
    within: list[int]
    even: bool
    view_samples: int
    step_samples: int
    left: int
    ends_loop: bool
    bucket: int
    matched_workers: float
    unmixed_workers: float
    mixes: bool
    fresh: bool
    signs: bool
    # gathered
    sizes: list[int]
    # gathered; ok, after average
    late: bool
    kept: bool
    # alone, stop
    reason: str
    skipped: bool
    # ok, after bucket
    done: int
    # ok, after mix
    notes: str
    # get_state, set_state, measure, save, load
    what: str
    check: bool
    # locate
    read: int
    # fetch
    begin: int
    end: int
    writes: bool
    # attach
    fragments: list[list[int]]
    contents: list[Literal["weights", "both"]]
    encoding: str
    awaited: bool
    arrivals: int
    # slot, signs, fresh
    action: str
    # fresh
    buckets: list[BucketLayout]
    # slot
    fragment: int
    slot: int
    slots: list[int]
    arrival: int
    draw: int
    share: float
    # signs
    segments: list[list[int]]
    blocks: int
    exact_blocks: int
    decay: float
    answered: list[int]
    pull: float
    sent: list[int]
    renews: bool
    unites: bool
    anchored: list[list[int]]


@dataclass
class Frame:
    keys: Message
    blob: bytearray = field(default_factory=bytearray)
    descriptor: int | None = None  # the receiver closes it


def share_of(step: Message, own: int, of_all: int | None) -> float:
    """Returns a worker's `own` samples over the mean of the workers in that `step`, which have `of_all` together."""
    return own * step["size"] / of_all if of_all else 1.0
