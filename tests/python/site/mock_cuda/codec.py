# SPDX-License-Identifier: Apache-2.0
"""Serves the three functions of gossipgrad._coded.gpu with the C++ codec, since Triton's interpreter is too slow."""

import copy
import ctypes
import importlib.machinery
import sys

import torch

from . import compiler, runtime

MODULE = "gossipgrad._coded.gpu"


def _on_host(tensor, writes=False):
    """Returns a CPU tensor on the same memory, and notes the access."""
    if tensor is None:
        return None
    if not tensor.is_contiguous() or (tensor.dtype == torch.uint8 and tensor.data_ptr() % 4):
        runtime.report("fault", "the codec gets a tensor with gaps, or a misaligned message")
    if not tensor.numel():
        return torch.empty_like(tensor, device="cpu")
    runtime.use(tensor.data_ptr(), tensor.nbytes, writes, "the codec")
    memory = (ctypes.c_char * tensor.nbytes).from_address(tensor.data_ptr() & runtime.HOST_MASK)
    return torch.frombuffer(memory, dtype=tensor.dtype).view(tensor.shape)


class _Codec:
    def __init__(self, module):
        self._real = dict(vars(module))
        self._cpu = importlib.import_module("gossipgrad._coded.cpu")
        self._compiled = set()

    def compile_kernels(self, dtype, bits):
        variant = torch.cuda.current_device(), dtype, bits
        if variant not in self._compiled:
            compiler.pretend("the codec")
        if compiler.is_real():
            self._real["compile_kernels"](dtype, bits)
        self._compiled.add(variant)

    def encode(self, table, seed, values, feedback, noise):
        if compiler.is_real():
            self._real["encode"](table, seed, values, feedback, noise)
        messages = table.new_messages()
        if table.tiles:
            with torch.cuda.device(values.device):
                host_table = self._launch(table, values.dtype)
                outputs = _on_host(feedback, writes=True), _on_host(noise, writes=True)
                _on_host(messages, writes=True).copy_(self._cpu.encode(host_table, seed, _on_host(values), *outputs))
        return messages

    def decode(self, table, seed, messages, weight, values):
        if compiler.is_real():
            self._real["decode"](table, seed, messages, weight, values)
        if table.tiles:
            with torch.cuda.device(values.device):
                host_table = self._launch(table, values.dtype)
                self._cpu.decode(host_table, seed, _on_host(messages), weight, _on_host(values, writes=True))

    def _launch(self, table, dtype):
        """Begins an operation, and returns the table for the CPU."""
        if (torch.cuda.current_device(), dtype, table.bits) not in self._compiled:
            runtime.report("compiler", f"the codec for {dtype} and {table.bits} bits was not compiled beforehand")
        runtime.compute_for(0)
        runtime.count("codec_calls", 1)
        host_table = copy.copy(table)
        host_table.entries = _on_host(table.entries)
        return host_table


class _Loader(importlib.machinery.SourceFileLoader):
    def exec_module(self, module):
        super().exec_module(module)
        codec = _Codec(module)
        module.compile_kernels = codec.compile_kernels
        module.encode = codec.encode
        module.decode = codec.decode


class _Finder:
    def find_spec(self, name, path=None, target=None):
        if name != MODULE:
            return None
        spec = importlib.machinery.PathFinder.find_spec(name, path)
        spec.loader = _Loader(name, spec.origin)
        return spec


def install():
    """Takes effect when the program imports the module. The fork server must not load gossipgrad."""
    sys.meta_path.insert(0, _Finder())
