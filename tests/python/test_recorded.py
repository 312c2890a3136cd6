# SPDX-License-Identifier: Apache-2.0
"""Over random settings, a framework in a job does what it does under DDP, hook by hook (scripts/recorded.py)."""

import json
import os
import subprocess
import sys

import pytest
from script_cluster import ROOT
from test_cluster import local_run
from test_frameworks import FRAMEWORKS, TORCHRUN

SCRIPT = ROOT / "tests/python/scripts/recorded.py"


def records(out):
    return {path.stem: json.loads(path.read_text()) for path in sorted(out.glob("*.json"))}


def under_ddp(out, framework, seeds, processes=2):
    out.mkdir()
    command = [*TORCHRUN, processes, SCRIPT, out, framework, "ddp", *seeds]
    subprocess.run([*map(str, command)], check=True, timeout=900, env=dict(os.environ, GLOO_SOCKET_IFNAME="lo"))
    return records(out)


def in_job(out, framework, seeds, **fields):
    out.mkdir()
    result, _ = local_run(2, [sys.executable, SCRIPT, out, framework, "job", *seeds], seconds=900, **fields)
    assert result["warnings"] == []
    return records(out)


def difference(ours, ddp, with_numbers):
    for index, (own, theirs) in enumerate(zip([*ours, ["end", []]], [*ddp, ["end", []]], strict=False)):
        if own[0] != theirs[0] or (with_numbers and own[1] != pytest.approx(theirs[1], rel=1e-3, abs=1e-4)):
            return f"line {index} is {own}, and under DDP {theirs}"
    return None


def assert_equal(ours, ddp, with_numbers):
    found = {name: difference(ours.get(name, []), ddp[name], with_numbers) for name in ddp}
    report = "\n".join(f"{name}: {text}" for name, text in found.items() if text)
    assert ddp
    assert not report, report


@pytest.mark.parametrize("seeds", [range(6), pytest.param(range(6, 106), marks=pytest.mark.long)], ids=["few", "many"])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_hooks_and_weights_are_ddps_also_from_the_frameworks_checkpoint(tmp_path, framework, seeds):
    ddp = under_ddp(tmp_path / "ddp", framework, seeds)
    assert_equal(in_job(tmp_path / "job", framework, seeds, exchange__algorithm="allreduce"), ddp, with_numbers=True)


@pytest.mark.long
@pytest.mark.parametrize("processes", [1, 2])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_hooks_are_ddps_under_gossip(tmp_path, framework, processes):
    ddp = under_ddp(tmp_path / "ddp", framework, range(10), 2 * processes)
    ours = in_job(
        tmp_path / "job",
        framework,
        range(10),
        script__processes=processes,
        exchange__tune="none",
        exchange__adaptive_deadline="false",
    )
    assert_equal(ours, ddp, with_numbers=False)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in (1, 2))])
@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_resumed_job_continues_its_record(tmp_path, framework, seed):
    """Means over an epoch, or since the last log, begin again, as they do under DDP."""
    fields = {"exchange__algorithm": "allreduce", "script__env__ONCE": 1}
    saves = {"checkpoint__folder": tmp_path / "saved", "checkpoint__every_steps": 3, "checkpoint__keep": 100}
    (whole,) = in_job(tmp_path / "whole", framework, [seed], **fields, **saves).values()
    checkpoint = sorted(tmp_path.glob("saved/*/checkpoint-*"))[1]
    (rest,) = in_job(tmp_path / "rest", framework, [seed], **fields, checkpoint__resume_from=checkpoint).values()
    first = next(i for i, line in enumerate(rest) if line[0][0] in ("on_step_begin", "on_train_batch_start", "batch"))
    whole, rest = ([[facts, numbers[:4]] for facts, numbers in lines] for lines in (whole, rest[first:]))
    assert len(rest) < len(whole) - first and difference(rest, whole[-len(rest) :], with_numbers=True) is None
