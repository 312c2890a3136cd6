# SPDX-License-Identifier: Apache-2.0
"""Runs Triton's kernels in its interpreter, on the mock's memory. The codec's get their values from codec.py."""

import functools
import threading
import types
import warnings

import numpy
import triton
import triton.language as tl
from triton.runtime import JITFunction, interpreter

from . import compiler, runtime

_MAX_GAP_BYTES = 128  # Closer addresses count as one access.

_real_run = JITFunction.run
_real_memory = interpreter._interpreter
_interpreted = functools.cache(interpreter.InterpretedFunction)
_compile_once = functools.cache(compiler.pretend)
_lock = threading.Lock()  # The interpreter patches Triton's language for all threads.


def _host_addresses(pointers, mask, value_bytes, writes):
    used = numpy.sort(pointers[mask])
    if (used % value_bytes).any():
        runtime.report("fault", "a Triton kernel uses a misaligned address")
    runs = numpy.split(used, numpy.flatnonzero(numpy.diff(used) > _MAX_GAP_BYTES) + 1)
    for run in filter(len, runs):
        runtime.use(int(run[0]), int(run[-1] - run[0]) + value_bytes, writes, "a Triton kernel")
    return pointers & runtime.HOST_MASK


def _load(pointers, mask, other, dtype):
    return _real_memory.load(_host_addresses(pointers, mask, other.itemsize, False), mask, other, dtype)


def _store(pointers, values, mask):
    return _real_memory.store(_host_addresses(pointers, mask, values.itemsize, True), values, mask)


def _run_real(kernel, *arguments, **options):
    """Compiles or launches a kernel of the codec. A launch must find it compiled."""

    def complain(**_):
        runtime.report("compiler", f"the launch of {kernel.fn.__name__} compiles it")

    with _lock:
        triton.knobs.runtime.jit_cache_hook = None if options["warmup"] else complain
        return _real_run(kernel, *arguments, **options)


def _run(kernel, *arguments, **options):
    if kernel.fn.__module__.startswith("gossipgrad._coded"):
        return _run_real(kernel, *arguments, **options)
    _compile_once(kernel.fn.__name__)
    with _lock:
        runtime.compute_for(0)
        runtime.count("kernels", 1)
        patches = interpreter._patch_lang(tl.standard.sum.fn)
        try:
            return _interpreted(kernel.fn).run(*arguments, **options)
        finally:
            patches.restore()


def _call(function, *args, **kwargs):
    return _interpreted(function.fn).rewrite()(*args, **kwargs)


def install():
    warnings.filterwarnings("ignore", module=interpreter.__name__)
    JITFunction.run = _run
    JITFunction.__call__ = _call
    # The interpreter would copy the arguments to the host and back.
    interpreter.GridExecutor._init_args_hst = lambda _, *arguments: arguments
    interpreter.GridExecutor._restore_args_dev = lambda *_: None
    interpreter._interpreter = types.SimpleNamespace(**vars(_real_memory) | {"load": _load, "store": _store})
