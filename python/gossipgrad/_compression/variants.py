# SPDX-License-Identifier: Apache-2.0
"""Compiles and checks the codec's kernels. A *variant* is the kernels for one device, type and width."""

from __future__ import annotations

import functools
import importlib
import threading
from collections.abc import Iterable
from concurrent.futures import Future, wait
from typing import NamedTuple

import torch

from .._coded import kernels
from .setting import Unavailable

_MAX_COMPILE_SECONDS = 300


class Variant(NamedTuple):
    device: torch.device
    dtype: torch.dtype
    bits: int


_compilations: dict[Variant, Future[None]] = {}
_compiler_lock = threading.Lock()  # The program needs the other CPUs.


def _compile(variant: Variant, done: Future[None]) -> None:
    try:
        with _compiler_lock:
            if threading.main_thread().is_alive():
                torch.cuda.set_device(variant.device)
                importlib.import_module("gossipgrad._coded.gpu").compile_kernels(variant.dtype, variant.bits)
        done.set_result(None)
    except Exception as error:  # check() reports it.
        done.set_exception(error)


def prepare(variants: Iterable[Variant], waits: bool = False) -> None:
    """Compiles them in the background."""
    on_gpus = [variant for variant in variants if variant.device.type == "cuda"]
    for variant in on_gpus:
        if variant not in _compilations:
            _compilations[variant] = done = Future[None]()
            threading.Thread(target=_compile, args=(variant, done), name="gossipgrad-compiler", daemon=False).start()
    if waits:
        wait([_compilations[variant] for variant in on_gpus], _MAX_COMPILE_SECONDS)


def are_ready(variants: Iterable[Variant]) -> bool:
    """Returns whether check() would wait for no compiler."""
    return all(each in _compilations and _compilations[each].done() for each in variants if each.device.type == "cuda")


def check(variants: Iterable[Variant]) -> None:
    """Raises Unavailable unless this rank's kernels agree with the reference."""
    for variant in variants:
        _check(variant)


@functools.cache
def _check(variant: Variant) -> None:
    try:
        if variant in _compilations:
            _compilations[variant].result(_MAX_COMPILE_SECONDS)
        kernels.check(kernels.kernels_for(variant.device), *variant)
    except Exception as error:  # A missing library, Triton's compiler and the driver all have their own.
        raise Unavailable(f"the codec has failed its self-test on {variant.device}: {error}") from error
