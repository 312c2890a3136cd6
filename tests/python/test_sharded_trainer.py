# SPDX-License-Identifier: Apache-2.0
"""The Trainer fine-tunes distilgpt2 under FSDP2 with no changed line. The model comes from Hugging Face."""

import json

import pytest
from script_cluster import ROOT
from test_unchanged import GGRUN, ONE_MACHINE, TORCHRUN, TWO_BITS, run_all

PROGRAM = [ROOT / "tests/python/scripts" / name for name in ("accelerate_on_cpus.py", "sharded_trainer.py")]


@pytest.mark.long
@pytest.mark.early
def test_a_fine_tuning_ends_at_fsdps_loss_and_resumes_with_either_launcher(tmp_path, capfd):
    def fine_tune(name, launcher, *checkpoint):
        """Returns the training losses and the validation losses, each by step."""
        variables = TWO_BITS if launcher is GGRUN else {}
        run_all(tmp_path, [*launcher, *ONE_MACHINE, 2, *PROGRAM, tmp_path / name, *checkpoint], **variables)
        said = capfd.readouterr().err
        assert ("sending only changes of the weights" in said) == (launcher is GGRUN), said
        assert "returning to" not in said
        history = json.loads((tmp_path / name / "trainer_state.json").read_text())["log_history"]
        return [{each["step"]: each[key] for each in history if key in each} for key in ("loss", "eval_loss")]

    _, exact = fine_tune("exact", TORCHRUN)
    _, compressed = fine_tune("compressed", GGRUN)
    checkpoint = tmp_path / "compressed/checkpoint-10"
    our_steps, resumed = fine_tune("resumed", GGRUN, checkpoint)
    their_steps, handed_over = fine_tune("handed-over", TORCHRUN, checkpoint)
    assert exact[20] < exact[0] - 0.3
    assert our_steps[11] == their_steps[11]
    assert our_steps[20] != their_steps[20]
    assert [compressed[20], resumed[20], handed_over[20]] == pytest.approx([exact[20]] * 3, abs=0.03)
