# SPDX-License-Identifier: Apache-2.0
"""triton_kernels.py interpret|compile|compile-all: runs the GPU's kernels on the CPU, or compiles them for GPUs."""

import itertools
import sys

sys.modules.pop("triton", None)  # The tests' sitecustomize hides it.

import torch  # noqa: E402
import triton  # noqa: E402
from triton.backends.compiler import GPUTarget  # noqa: E402

from gossipgrad._coded import gpu, kernels, mean, reference, shards, tiles  # noqa: E402

TYPES = {"fp32": torch.float32, "bf16": torch.bfloat16, "fp16": torch.float16, "fp64": torch.float64}
VARIANTS = list(zip((1, 2, 4, 8), TYPES, strict=True))


def compile_kernels(architecture, bits, dtype):
    types = {"tiles": "*i64", "values": f"*{dtype}", "feedback": "*i16", "gains": "*fp32", "noise": "*fp32"}
    types |= {"messages": "*u8", "seed": "i64", "message_bytes": "i64", "has_feedback": "i32", "senders": "i32"}
    types |= {"weight": "fp32"}
    constants = {"bits": bits, "step": reference.GRID_STEPS[bits], "kept_share": reference.KEPT_SHARES[bits]}
    for kernel in (gpu.encode_kernel, gpu.decode_kernel):
        signature = {name: types.get(name, "constexpr") for name in kernel.arg_names}
        own = {name: value for name, value in constants.items() if name in signature}
        source = triton.compiler.ASTSource(kernel, signature, own)
        compiled = triton.compile(source, GPUTarget("cuda", architecture, 32), gpu.OPTIONS)
        assert compiled.asm["cubin"] and compiled.metadata.shared <= 48 << 10
    # The decoder must round alike on all devices.
    assert not any(word in compiled.asm["ptx"] for word in ("approx", "tf32", "div.full"))


def check_shards():
    """FSDP's tables have an empty part, and tiles that begin inside the buffer."""
    shards.kernels_for = lambda _: gpu
    matrix = tiles.Matrix(32, 33)
    rows = torch.randn(2, 2, 32 * 33, generator=torch.Generator().manual_seed(0))
    settings = [(8, mean.Place(machine, 2), torch.device("cpu")) for machine in (0, 1)]
    scatters = [shards.CodedScatter([matrix], *each) for each in settings]
    total = torch.empty_like(rows[0, 0])
    scatters[1].decode(1, torch.stack([scatters[i].encode(1, rows[i])[1] for i in (0, 1)]), rows[1].clone(), total)
    differences = [shards.CodedDifference([matrix], *each) for each in settings]
    copy = rows[1].clone()
    differences[0].apply(1, torch.stack([differences[i].encode(1, rows[0, i], copy[i]) for i in (0, 1)]), copy)
    torch.testing.assert_close([total, copy], [rows[:, 1].sum(0), rows[0]], atol=0.1, rtol=0)


if sys.argv[1] == "interpret":
    for bits, dtype in VARIANTS:
        kernels.check(gpu, torch.device("cpu"), TYPES[dtype], bits)
    check_shards()
elif sys.argv[1] == "compile":
    compile_kernels(80, 1, "fp16")
    compile_kernels(90, 8, "bf16")
else:
    for architecture, variant in itertools.product((75, 80, 89, 90, 100), VARIANTS):
        compile_kernels(architecture, *variant)
