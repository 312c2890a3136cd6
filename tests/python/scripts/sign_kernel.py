# SPDX-License-Identifier: Apache-2.0
"""sign_kernel.py interpret|ARCHITECTURE...: runs the self-test of sign-mean's kernel, or compiles it for GPUs."""

import sys

sys.modules.pop("triton", None)  # The tests' sitecustomize hides it.

import torch  # noqa: E402
import triton  # noqa: E402
from triton.backends.compiler import GPUTarget  # noqa: E402
from triton.runtime.jit import mangle_type  # noqa: E402

from gossipgrad._exchange import sign_kernel, sign_self_test  # noqa: E402


def compile_instead(*arguments, grid, warmup, **options):
    """Takes the types from a real launch."""
    kernel = sign_kernel.step_kernel
    types = ["i32" if isinstance(each, int) else mangle_type(each) for each in arguments]
    signature = dict(zip(kernel.arg_names, types, strict=True)) | {"rows": "constexpr"}
    aligned = {(index,): [["tt.divisibility", 16]] for index, name in enumerate(types) if name[0] == "*"}
    source = triton.compiler.ASTSource(kernel, signature, {"rows": arguments[-1]}, aligned)
    for architecture in sys.argv[1:]:
        compiled = triton.compile(source, GPUTarget("cuda", int(architecture), 32), options)
        assert compiled.asm["cubin"] and compiled.metadata.shared <= 48 << 10
        # The anchor must round alike on all devices, and most of them are slow in float64.
        assert not any(word in compiled.asm["ptx"] for word in ("add.ftz", "rn.ftz", "fma.", ".f64"))
    sys.exit()


if sys.argv[1] != "interpret":
    sign_kernel.step_kernel.run = compile_instead
sign_self_test.check(torch.device("cpu"))
