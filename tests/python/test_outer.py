# SPDX-License-Identifier: Apache-2.0
"""Script jobs with an outer optimizer, on real daemons."""
from safetensors.torch import load_file
from script_cluster import Run, finals, sets, witness


def train(folder, every_steps, **fields):
    """Returns the final weights. Only the first and the last checkpoint are certain: a busy disk skips others."""
    settings = sets(exchange__algorithm="local-sgd", exchange__period=12, exchange__fragments=2,
                    exchange__outer_optimizer="nesterov", checkpoint__folder=folder,
                    checkpoint__every_steps=every_steps, checkpoint__every_epochs=0, checkpoint__keep=99, **fields)
    run = Run("local", "run", "--workers", 2, *settings, "--", *witness(folder, "--epochs", 6))
    try:
        assert run.finish(120) == 0, run.stderr()
        assert "ResumeChanged" not in run.stderr()
    finally:
        run.close()
    first, second = finals(folder)
    assert first == second
    return first


def has_momentum(checkpoint):
    state = load_file(checkpoint / "replica-0001.outer.safetensors")
    return any(values.any() for name, values in state.items() if name.startswith("momentum."))


def test_streaming_diloco_resumes_with_its_outer_state(tmp_path):
    whole = train(tmp_path / "whole", 15)
    checkpoint, = (tmp_path / "whole").glob("*/checkpoint-000001-*")
    assert has_momentum(checkpoint)
    assert train(tmp_path / "resumed", 15, checkpoint__resume_from=checkpoint) == whole


def test_checkpoints_may_come_more_often_than_a_period_ends(tmp_path):
    train(tmp_path, 5)
    assert has_momentum(max(tmp_path.glob("*/checkpoint-*")))
