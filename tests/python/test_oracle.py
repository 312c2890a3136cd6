# SPDX-License-Identifier: Apache-2.0
"""Seeded programs on 8 or 16 real workers with the default settings. The oracle is one process on the global batch.

    tests/python/run tests/python/test_oracle.py -k many_seeds -n 2

With `-k many_pools`, the machines differ in speed and batch size, and come and go.
ORACLE_SEEDS chooses the seeds of both tests, as in `0-299` or `7,20-29`. ORACLE_SETTINGS changes the first, as in
`exchange.encoding=fp32 exchange.partners=2`. With `-rP`, pytest also prints the figures of the programs that pass.
"""

import dataclasses
import os

import pytest
from oracle.jobs import judge
from oracle.pool_jobs import judge_pool
from oracle.pools import ALGORITHMS, CHANGES, LOSSES, STYLES, draw_pool, for_allreduce
from oracle.programs import HABITS, LEARNING_RATES, OPTIMIZERS, PARTS, Program, draw

LONG = pytest.mark.long
ALL_SEEDS = range(300)
# Muon with a binarised layer; torch.func in bfloat16; -10000 in a table; rare rows and columns at 1e-5; experts with a
# closure, copies and skipped steps; a worker that skips the first step; a NaN under RMSprop. Choose again after a
# change of draw().
CI_SEEDS = (0, 2, 3, 7, 13, 51, 237)
ALLREDUCE_SEEDS = range(20)
POOL_SEEDS = range(60)
# Under allreduce, a join with accumulate=, and a drain with a batch size for each machine; gossip with such sizes.
CI_POOL_SEEDS = (55, 13, 26)
PROGRAMS_PER_JOB = 30
SPOILED = Program(seed=0, workers=8, optimizer="sgd", learning_rate=1e-2, parts=("experts", "rows"))


def chosen_seeds(default):
    if "ORACLE_SEEDS" not in os.environ:
        return default
    spans = [span.split("-") for span in os.environ["ORACLE_SEEDS"].split(",")]
    return [seed for span in spans for seed in range(int(span[0]), int(span[-1]) + 1)]


def jobs_of(seeds):
    """Divides the seeds' programs into jobs, and returns a parameter of pytest for each."""
    programs = [draw(seed) for seed in seeds]
    jobs = []
    for workers in sorted({program.workers for program in programs}, reverse=True):
        own = [program for program in programs if program.workers == workers]
        jobs += [own[first : first + PROGRAMS_PER_JOB] for first in range(0, len(own), PROGRAMS_PER_JOB)]
    return [pytest.param(job, id=f"{job[0].workers}-workers-from-seed-{job[0].seed}") for job in jobs]


def require_all_to_pass(programs, directory, settings):
    verdicts, job_faults = judge(programs, directory, settings)
    print(*(verdict for verdict in verdicts if verdict.has_passed), sep="\n")
    if failures := [*(verdict for verdict in verdicts if not verdict.has_passed), *job_faults]:
        pytest.fail("\n".join(map(str, failures)), pytrace=False)


def test_a_few_seeds_end_like_one_process(tmp_path):
    require_all_to_pass([draw(seed) for seed in CI_SEEDS], tmp_path, {})


@LONG
@pytest.mark.parametrize("programs", jobs_of(chosen_seeds(ALL_SEEDS)))
def test_many_seeds_end_like_one_process(tmp_path, programs):
    settings = dict(setting.split("=", 1) for setting in os.environ.get("ORACLE_SETTINGS", "").split())
    require_all_to_pass(programs, tmp_path, settings)


def require_pool_to_pass(seed, directory):
    """Returns whether the job has divided its steps by speed."""
    verdict, has_shares = judge_pool(draw_pool(seed), directory)
    print(verdict, f"shares: {has_shares}", sep="\n    ")
    if not verdict.has_passed:
        pytest.fail(str(verdict), pytrace=False)
    return has_shares


@pytest.mark.parametrize("seed", CI_POOL_SEEDS)
def test_unequal_machines_get_shares_and_end_like_one_process(tmp_path, seed):
    assert require_pool_to_pass(seed, tmp_path)


@LONG
@pytest.mark.parametrize("seed", chosen_seeds(POOL_SEEDS))
def test_many_pools_end_like_one_process(tmp_path, seed):
    require_pool_to_pass(seed, tmp_path)


@LONG
def test_the_variants_of_adam_end_like_one_process(tmp_path):
    programs = [
        Program(seed, workers=8, optimizer=optimizer, learning_rate=1e-3, parts=parts)
        for optimizer in ("nadam", "radam")
        for seed, parts in enumerate([("columns", "rows"), ("experts", "periodic")])
    ]
    require_all_to_pass(programs, tmp_path, {})


@LONG
@pytest.mark.parametrize("programs", jobs_of(ALLREDUCE_SEEDS))
def test_allreduce_meets_the_tolerances(tmp_path, programs):
    require_all_to_pass(list(map(for_allreduce, programs)), tmp_path, {"exchange.algorithm": "allreduce"})


@LONG
def test_a_mix_that_is_undone_or_scaled_misses_the_tolerances(tmp_path):
    spoils = [{}, {"kept_mix": 0}, {"kept_mix": 0.05}, {"kept_update": 0.5}, {"kept_update": 2}]
    programs = [dataclasses.replace(SPOILED, **spoil) for spoil in spoils]
    verdicts, _ = judge(programs, tmp_path, {})
    print(*verdicts, sep="\n")
    valid, *spoiled = verdicts
    assert valid.figures and not valid.missed
    assert all(verdict.missed for verdict in spoiled)


@LONG
def test_replicas_that_do_not_mix_miss_the_tolerances(tmp_path):
    programs = [dataclasses.replace(SPOILED, optimizer=optimizer) for optimizer in ("sgd", "adam")]
    verdicts, _ = judge(programs, tmp_path, {"exchange.algorithm": "none"})
    print(*verdicts, sep="\n")
    assert all(verdict.missed for verdict in verdicts)


def test_the_seeds_draw_every_part_and_habit_with_every_optimizer():
    programs = [draw(seed) for seed in ALL_SEEDS]
    for optimizer in OPTIMIZERS:
        own = [program for program in programs if program.optimizer == optimizer]
        assert {name for program in own for name in program.parts + program.habits} == {*PARTS, *HABITS}
        assert {program.dtype for program in own} == {"float32", "bfloat16"}
        assert {program.workers for program in own} == {8, 16}
        for field in ("skipped_by_all", "skipped_by_one", "nan_step"):
            assert any(getattr(program, field) for program in own)
    assert {program.learning_rate for program in programs} >= set(LEARNING_RATES)


def test_the_pools_draw_every_style_loss_and_change_with_every_algorithm():
    pools = [draw_pool(seed) for seed in POOL_SEEDS]
    for algorithm in ALGORITHMS:
        own = [pool for pool in pools if pool.algorithm == algorithm]
        for field, values in {"style": STYLES, "loss": LOSSES, "change": CHANGES}.items():
            assert {getattr(pool, field) for pool in own} == set(values)
