# SPDX-License-Identifier: Apache-2.0
"""What ggrun adds to a step on a GPU, beside torchrun: waits, operators, memory and compilation (scripts/costs.py)."""

import functools
import math

import pytest
from gpus import Findings
from script_cluster import ROOT
from test_unchanged import GGRUN, TORCHRUN, TWO_BITS, on_one_machine

pytestmark = pytest.mark.gpu(4, mock_only=True)
long = pytest.mark.long
launch = functools.partial(on_one_machine, script=ROOT / "tests/python/scripts/costs.py", TEST_MACHINE_RANKS="1")
TWO_BY_TWO = {"processes": 4, "TEST_MACHINE_RANKS": "2"}
MAX_WAITS = {"ddp": 0, "grad_scaler": 1, "fsdp": 1, "fsdp_with_many_tensors": 1}
SHARDED_LAYERS = 3
MAX_LAYER_OPERATORS = 55


def added_counts(directory, names, **options):
    """Returns the most that ggrun adds to each counter on any rank, in a compressed step of each program."""
    plain = launch(directory, TORCHRUN, *names, **options)
    ours = launch(directory, GGRUN, *names, **options, **TWO_BITS)
    added = {}
    for name in names:
        ranks = list(zip(ours[name]["figures"], plain[name]["figures"], strict=True))
        assert all(own["codec_calls"] for own, _ in ranks), name
        added[name] = {key: max(own[key] - other[key] for own, other in ranks) for key in ("waits", "operators")}
    print(added)
    return added


@pytest.fixture(scope="module")
def added(tmp_path_factory, use_gpus):
    with use_gpus(2, mock_only=True):
        return added_counts(tmp_path_factory.mktemp("added"), [*MAX_WAITS, "ddp_with_a_planted_wait"])


@pytest.mark.parametrize("name", MAX_WAITS)
@pytest.mark.xdist_group("added")
def test_a_step_between_reviews_adds_no_wait_or_one(added, name):
    assert added[name]["waits"] <= MAX_WAITS[name]


@pytest.mark.xdist_group("added")
def test_a_planted_wait_is_counted(added):
    assert added["ddp_with_a_planted_wait"]["waits"] > added["ddp"]["waits"]


@pytest.mark.xdist_group("added")
def test_fsdp_adds_operators_for_each_layer_and_none_for_each_tensor(added):
    assert added["fsdp_with_many_tensors"]["operators"] <= added["fsdp"]["operators"]
    assert added["fsdp"]["operators"] <= SHARDED_LAYERS * MAX_LAYER_OPERATORS


@long
@pytest.mark.parametrize(
    ("options", "limits"),
    [
        (TWO_BY_TWO, {"ddp": 0, "hsdp": 0, "fsdp_in_mixed_precision": 1, "fsdp_with_the_copy_on_the_host": 1}),
        ({"processes": 3}, {"ddp": 0, "fsdp": 1}),
    ],
    ids=["2x2", "3x1"],
)
def test_larger_layouts_add_no_further_wait(tmp_path, options, limits):
    for name, counts in added_counts(tmp_path, limits, **options).items():
        assert counts["waits"] <= limits[name], name


@long
def test_a_long_link_gets_a_few_calls_of_nccl_whatever_the_buckets(tmp_path):
    name = "ddp_with_64_buckets"
    counts = launch(tmp_path, GGRUN, name, processes=3, MOCK_CUDA_DELAY_MS="30", **TWO_BITS)[name]["figures"][0]
    assert counts["codec_calls"] >= 4 * 64
    assert counts["collectives"] <= 17  # There are at most 16 batches, and the last one has a second hop.
    assert not counts.get("waits")


def test_compression_without_the_waits_of_its_streams_is_a_race(tmp_path, use_gpus):
    with pytest.raises(Findings, match=r"race: .*the codec"), use_gpus(2):
        launch(tmp_path, GGRUN, "ddp_without_stream_waits", **TWO_BITS)


class FullGpu:
    """Runs a program on GPUs that have a given number of MB more than it takes under torchrun."""

    def __init__(self, directory, name, width, activation_mb):
        sizes = {"WIDTH": str(width), "ACTIVATION_MB": str(activation_mb), "MOCK_CUDA_COMMUNICATOR_MB": "300"}
        self._launch = functools.partial(launch, directory, **TWO_BY_TWO, **sizes)
        self._name = name
        self._plain = self._launch(TORCHRUN, name)[name]
        self._needed_mb = math.ceil(max(rank["peak_mb"] for rank in self._plain["figures"]))

    def run(self, launcher, spare_mb, **variables):
        capacity = str(self._needed_mb + spare_mb)
        return self._launch(launcher, self._name, MOCK_CUDA_GPU_MB=capacity, **variables)[self._name]

    def compresses(self, spare_mb):
        """The program must finish. If it does not compress, it must say so and have torchrun's weights."""
        print("spare MB:", spare_mb)
        ours = self.run(GGRUN, spare_mb, **TWO_BITS)
        has_compressed = ours["weights"] != self._plain["weights"]
        assert ("compressing" if has_compressed else "staying on") in ours["said"]
        return has_compressed


def test_a_nearly_full_gpu_stays_on_ddp(tmp_path):
    assert not FullGpu(tmp_path, "large_ddp", width=96, activation_mb=39_200).compresses(spare_mb=500)


@long
def test_a_peak_counts_although_the_program_resets_it(tmp_path):
    assert not FullGpu(tmp_path, "ddp_that_resets_its_peak", width=96, activation_mb=3000).compresses(spare_mb=50)


@long
@pytest.mark.parametrize("name", ["large_ddp", "large_fsdp"])
def test_no_amount_of_spare_memory_runs_out(tmp_path, name):
    gpu = FullGpu(tmp_path, name, width=1024, activation_mb=1200)
    gpu.run(TORCHRUN, spare_mb=0)
    too_little = 0
    enough = 2048
    assert not gpu.compresses(too_little)
    assert gpu.compresses(enough)
    while enough - too_little > 16:  # The least memory with which it compresses is the most likely to run out.
        middle = (too_little + enough) // 2
        if gpu.compresses(middle):
            enough = middle
        else:
            too_little = middle
    for more in (64, 128):  # The copy of the weights and the feedback come to fit.
        assert gpu.compresses(enough + more)


@pytest.mark.parametrize("method", ["ddp", pytest.param("fsdp", marks=long)])
def test_no_step_waits_for_the_compiler(tmp_path, method):
    name = f"{method}_beside_a_slow_compiler"
    assert "compressing" in launch(tmp_path, GGRUN, name, MOCK_CUDA_LINK_MBIT="2")[name]["said"]


@long
def test_the_real_jit_and_launcher_compile_nothing_at_a_launch(tmp_path):
    name = "ddp_with_compiled_kernels"
    jit = {"MOCK_CUDA_JIT": "1", "TRITON_CACHE_DIR": tmp_path / "triton", "MOCK_CUDA_HANG_SECONDS": "500"}
    assert "compressing" in launch(tmp_path, GGRUN, name, **TWO_BITS, **jit)[name]["said"]
