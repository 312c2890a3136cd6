# SPDX-License-Identifier: Apache-2.0
"""Script jobs with an outer optimizer, on real daemons."""
from safetensors.torch import load_file
from script_cluster import Run, finals, sets, witness


def train(folder, **fields):
    """Returns the final weights. Checkpoints come more often than a period ends."""
    settings = sets(exchange__algorithm="local-sgd", exchange__period=12, exchange__fragments=2,
                    exchange__outer_optimizer="nesterov", checkpoint__folder=folder, checkpoint__every_steps=5,
                    checkpoint__keep=99, **fields)
    run = Run("local", "run", "--workers", 2, *settings, "--", *witness(folder, "--epochs", 6))
    try:
        assert run.finish(120) == 0, run.stderr()
        assert "ResumeChanged" not in run.stderr()
    finally:
        run.close()
    first, second = finals(folder)
    assert first == second
    return first


def test_streaming_diloco_resumes_with_its_outer_state(tmp_path):
    whole = train(tmp_path / "whole")
    checkpoint, = (tmp_path / "whole").glob("*/checkpoint-000003-*")
    state = load_file(checkpoint / "replica-0001.outer.safetensors")
    assert any(values.any() for name, values in state.items() if name.startswith("momentum."))
    assert train(tmp_path / "resumed", checkpoint__resume_from=checkpoint) == whole
