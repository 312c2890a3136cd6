# SPDX-License-Identifier: Apache-2.0
"""What the user has asked for, and the lines that tell them what happens."""

from __future__ import annotations

import os
import re
import sys

import torch.distributed as dist

from .._base.errors import LaunchError
from .._coded.tiles import WIDTHS

VARIABLE = "GOSSIPGRAD_DDP"
COPY_VARIABLE = "GOSSIPGRAD_WEIGHT_COPY"
ROUTE_VARIABLE = "GOSSIPGRAD_ROUTE"
RESUME_VARIABLE = "GOSSIPGRAD_RESUME"
INDEPENDENT_VARIABLE = "GOSSIPGRAD_INDEPENDENT"
WORLD_VARIABLE = "GOSSIPGRAD_WORLD"
_MODES = {"auto": ("", "auto", "1", "true", "on"), "compress": ("compress",), "off": ("off", "0", "false")}
ROUTES = ("auto", "torch", "workers", "tls")  # If the ranks differ, the last of these wins.
DDP_BITS = 32  # Stands for torch's own collectives, whatever the gradients' type.
_last_line: list[str] = []


class Unavailable(Exception):
    """Says why compression or the daemons cannot be used. It never reaches the program."""


def mode() -> str:
    given = os.environ.get(VARIABLE, "")
    for name, spellings in _MODES.items():
        if given.strip().lower() in spellings:
            return name
    raise LaunchError(f"{VARIABLE} must be auto, compress or off, not {given!r}")


def is_on(variable: str) -> bool:
    """Returns the value of a switch, which is off by default."""
    given = os.environ.get(variable, "")
    if given.strip().lower() in ("", *_MODES["off"]):
        return False
    if given.strip().lower() not in ("1", "true", "on"):
        raise LaunchError(f"{variable} must be 0 or 1, not {given!r}")
    return True


def fixed_bits() -> int | None:
    """Returns the bits of a coded value, if the user has chosen them."""
    given = os.environ.get("GOSSIPGRAD_BITS", "")
    if given.strip().lower() in ("", "auto"):
        return None
    if given.strip() not in map(str, WIDTHS):
        raise LaunchError(f"GOSSIPGRAD_BITS must be 1, 2, 4, 8 or auto, not {given!r}")
    return int(given)


def copy_place() -> str:
    """Returns where the user wants the copy of FSDP's weights."""
    given = os.environ.get(COPY_VARIABLE, "")
    place = given.strip().lower() or "auto"
    if place not in ("auto", "device", "host", "off"):
        raise LaunchError(f"{COPY_VARIABLE} must be auto, device, host or off, not {given!r}")
    return place


def route() -> str:
    """Returns the route of coded messages. For a user who configures the workers, `auto` means `workers`."""
    given = os.environ.get(ROUTE_VARIABLE, "")
    name = given.strip().lower() or "auto"
    if name not in ROUTES:
        raise LaunchError(f"{ROUTE_VARIABLE} must be auto, torch, workers or tls, not {given!r}")
    if name == "tls" and mode() == "off":
        raise LaunchError(f"{ROUTE_VARIABLE}=tls needs compression, since torch has no TLS: unset {VARIABLE}=off")
    settings = ("GOSSIPGRAD_SET", "GOSSIPGRAD_JOB", "GOSSIPGRAD_WORKER_FLAGS")
    has_workers = is_job() or any(os.environ.get(each, "").strip() for each in settings)
    return "workers" if name == "auto" and has_workers else name


def refuse_plain_text(reason: str) -> None:
    """Raises LaunchError if the user demands TLS. Call it where gradients or weights would be left to torch."""
    if route() == "tls":
        raise LaunchError(f"{ROUTE_VARIABLE}=tls, but the training would travel without TLS: {reason}")


def site_label() -> str:
    """Returns the name that the user has given this machine's site, or an empty text."""
    flag = re.search(r"--topology[= ]+(?:\S*[,'\"])?site=([^\s,'\"]+)", os.environ.get("GOSSIPGRAD_WORKER_FLAGS", ""))
    name = os.environ.get("GOSSIPGRAD_SITE", "").strip() or (flag[1] if flag else "")
    if name and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]*", name):
        raise LaunchError(f"GOSSIPGRAD_SITE must be one word of letters, digits, '.', '_' and '-', not {name!r}")
    return name


def is_job() -> bool:
    """Whether a worker of a cluster has started the program."""
    return "GOSSIPGRAD_DDP_JOB" in os.environ


def say(text: str, rank: int = 0) -> None:
    """Prints a line on that rank, unless it repeats the last one."""
    if dist.get_rank() == rank and _last_line != [text]:
        print(f"gossipgrad: {text}", file=sys.stderr, flush=True)
    _last_line[:] = [text]
