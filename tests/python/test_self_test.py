# SPDX-License-Identifier: Apache-2.0
"""The part `script` of `ggctl doctor --self-test`."""

import json
import math
import subprocess
import sys
import time

import pytest
from gpus import real_gpus
from script_cluster import processes_with

from gossipgrad import Error
from gossipgrad._self_test import parts

gpu = pytest.mark.gpu
GOOD = {"loss": 0.5, "said": "gossipgrad: compressing gradients"}


def verdict_of(kind):
    # The matrices that keep a GPU busy would take the mock minutes.
    narrow = "" if real_gpus() else "test._WIDTHS['cuda'] = 128"
    program = f"import gossipgrad._exchange.self_test as test\n{narrow}\nprint(test.json.dumps(test._verdict('cuda')))"
    arguments = ["-c", program] if kind == "cuda" else ["-m", "gossipgrad._exchange.self_test", kind]
    return json.loads(subprocess.check_output([sys.executable, *arguments], timeout=600))


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "backend"),
    [("cpu", "gloo"), pytest.param("cuda", "gloo", marks=gpu(1)), pytest.param("cuda", "nccl", marks=gpu(4))],
)
def test_jobs_and_ggrun_agree_with_torch_and_the_codec_is_timed(kind, backend, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    verdict = verdict_of(kind)
    print(verdict)
    assert verdict["result"] == "passed"
    details = verdict["details"]
    assert details.keys() == {"codec", "gossip", "gossip in int8", "allreduce", "ggrun DDP", "ggrun FSDP"}
    assert [each["machines"] for each in details["codec"]["ms_per_billion"] if each["measured"] > 0] == [2, 8, 32]
    for sides in (details["ggrun DDP"], details["ggrun FSDP"]):
        assert sides["ggrun"]["backend"] == backend
        assert sides["ggrun"]["loss"] != sides["torch"]["loss"]
    assert not (tmp_path / "gossipgrad-runs").exists()


@pytest.mark.long
@gpu(2)
@pytest.mark.parametrize("fault", ["dropped-share", "halved-steps"])
def test_a_spoiled_training_fails(monkeypatch, fault):
    monkeypatch.setenv("TEST_FAULT", fault)
    monkeypatch.setattr("torch.cuda.device_count", lambda: 2)
    with pytest.raises(Error, match="the loss under DDP"):
        parts.compare_ggrun("cuda", time.monotonic() + 600, {})


@pytest.mark.parametrize(
    ("found", "message"),
    [
        ([GOOD | {"said": "gossipgrad: staying on DDP: no C compiler\n"}], "no C compiler"),
        ([GOOD | {"said": ""}], "not compressed"),
        ([GOOD | {"loss": math.nan}], "is nan"),
        ([GOOD, GOOD | {"loss": 0.501}], "different models"),
    ],
)
def test_a_failure_is_named(found, message):
    parts.judge("DDP", GOOD, [GOOD, GOOD])
    with pytest.raises(Error, match=message):
        parts.judge("DDP", GOOD, found)


def test_a_part_that_misses_its_deadline_leaves_no_process(monkeypatch):
    token = f"self-test-{time.time_ns()}"
    monkeypatch.setenv("TEST_TOKEN", token)
    with pytest.raises(Error, match="not ended in time"):
        parts.compare_ggrun("cpu", time.monotonic(), {})
    assert not processes_with(token)
