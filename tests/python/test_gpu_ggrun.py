# SPDX-License-Identifier: Apache-2.0
"""The programs of test_unchanged.py, test_sharded.py and test_by_hand.py on GPUs, over NCCL."""

import functools
import re
import time

import gpus
import pytest
import test_frameworks
from test_by_hand import by_hand
from test_unchanged import CASES, GGRUN, RELAYED, TORCHRUN, TWO_BITS, assert_like, on_one_machine, unchanged

from gossipgrad._self_test import parts

# isort: split
import sharded

gpu = pytest.mark.gpu
long = pytest.mark.long
TWO_BY_TWO = {"processes": 4, "TEST_MACHINE_RANKS": "2"}
# Under NCCL, no rank may make its calls in another order than the others.
ONLY_ON_GLOO = {"a_call_runs_beside_the_program"}
launch_by_hand = functools.partial(on_one_machine, script=by_hand.__file__, GOSSIPGRAD_DDP="compress", **TWO_BY_TWO)


def compare_ddp(directory, names, **options):
    ddp = on_one_machine(directory, TORCHRUN, *names, **options)
    ours = on_one_machine(directory, GGRUN, *names, **options, **TWO_BITS)
    for name in names:
        assert_like(name, ours[name], ddp[name])


def compare_fsdp(directory, names, **options):
    fsdp = on_one_machine(directory, TORCHRUN, *names, script=sharded.__file__, **options)
    ours = on_one_machine(directory, GGRUN, *names, script=sharded.__file__, **options, **TWO_BITS)
    for name in names:
        assert ours[name]["figures"] == pytest.approx(fsdp[name]["figures"], rel=0.1), name
        assert ours[name]["weights"] != fsdp[name]["weights"], name
        assert not re.search("staying|returning|leaving", ours[name]["said"]), name


@gpu(2)
def test_ddp_join_zero_and_hsdp(tmp_path):
    compare_ddp(tmp_path, ["bfloat16", "uneven_inputs", "zero", "hsdp"])


@long
@gpu(2)
def test_all_that_ddp_promises(tmp_path):
    compare_ddp(tmp_path, CASES)


@long
@gpu(4)
@pytest.mark.parametrize("options", [TWO_BY_TWO, {"processes": 4}], ids=["2x2", "4x1"])
def test_ddp_with_shares_and_owners(tmp_path, options):
    compare_ddp(tmp_path, ["bfloat16", "uneven_inputs", "hsdp"], **options)


@gpu(4)
def test_fsdp_and_tensor_parallelism(tmp_path):
    compare_fsdp(tmp_path, ["gradient_is_the_mean", "tensor_parallel"], processes=4)


@long
@gpu(4)
def test_all_that_fsdp_promises(tmp_path):
    compare_fsdp(tmp_path, [name for name in sharded.CASES if name != "saves_or_resumes"], processes=4)


@long
@gpu(2)
def test_a_checkpoint_of_fsdp_resumes_under_torchrun(tmp_path):
    saved = on_one_machine(tmp_path, GGRUN, "saves_or_resumes", script=sharded.__file__, **TWO_BITS)
    resumed = on_one_machine(tmp_path, TORCHRUN, "saves_or_resumes", script=sharded.__file__)
    assert resumed["saves_or_resumes"]["weights"] == saved["saves_or_resumes"]["weights"]


@gpu(2)
def test_workers_relay_the_bits_that_nccl_carries(tmp_path):
    ours = on_one_machine(tmp_path, GGRUN, "clips", **TWO_BITS)["clips"]
    relayed = on_one_machine(tmp_path, GGRUN, "clips", **TWO_BITS, **RELAYED)["clips"]
    assert "compressing" in relayed["said"] and "without TLS" not in relayed["said"]
    assert relayed["weights"] == ours["weights"]


@gpu(5)
def test_collectives_by_hand_keep_to_the_gpus_that_the_program_names(tmp_path):
    found = launch_by_hand(tmp_path, TORCHRUN, "views_and_modes", "some_of_the_ranks", TEST_FIRST_GPU="1")
    assert "group of 3, compressing" in found["some_of_the_ranks"]["said"]


@long
@gpu(4)
def test_all_that_torchs_collectives_promise(tmp_path):
    names = [name for name in by_hand.CASES if name not in ONLY_ON_GLOO]
    assert "compressing" in launch_by_hand(tmp_path, TORCHRUN, *names, "learns_as_with_torch")[names[0]]["said"]


@long
@gpu(2)
@pytest.mark.parametrize(("script", "name"), [(unchanged, "clips"), (sharded, "gradient_is_the_mean")])
def test_torchs_debug_mode_does_not_prevent_compression(tmp_path, script, name):
    variables = {"TORCH_DISTRIBUTED_DEBUG": "DETAIL"}
    said = on_one_machine(tmp_path, GGRUN, name, script=script.__file__, **TWO_BITS, **variables)[name]["said"]
    assert "compressing" in said and "returning" not in said


@long
@gpu(1)
@pytest.mark.plain  # Torch chooses its allocator when it is loaded.
def test_cuda_malloc_async_does_not_prevent_compression():
    """Torch 2.16 cannot start NCCL with that allocator. On one GPU, the self-test's program takes gloo."""
    variables = {"PYTORCH_CUDA_ALLOC_CONF": "backend:cudaMallocAsync", **TWO_BITS}
    first, second = parts._run("training", "cuda", 2, time.monotonic() + 600, **variables)
    # FSDP allocates the gradients on a stream of its own, which does not wait for the optimizer before it frees them.
    gpus.excuse(r"cudaFreeAsync .*\nStack .*\n.* in zero_grad")
    for method in ("DDP", "FSDP"):
        assert "compressing" in first[method]["said"] and "returning" not in first[method]["said"]
        assert first[method]["loss"] == second[method]["loss"] < 0.8


@long
@gpu(2)
@pytest.mark.parametrize("script", [unchanged, sharded], ids=["ddp", "fsdp"])
def test_torch_learns_as_on_the_cpu(tmp_path, script):
    launch = functools.partial(on_one_machine, tmp_path, TORCHRUN, "plain", script=script.__file__)
    on_cpu = launch(TEST_DEVICE="cpu", CUDA_VISIBLE_DEVICES="-1")
    assert launch()["plain"]["figures"] == pytest.approx(on_cpu["plain"]["figures"], rel=1e-4)


@long
@gpu(2)
@pytest.mark.parametrize("framework", test_frameworks.FRAMEWORKS)
def test_a_framework_runs_unchanged(tmp_path, framework, capfd):
    test_frameworks.test_the_ddp_side_runs_unchanged_under_compression(tmp_path, framework, capfd)
