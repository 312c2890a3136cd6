# SPDX-License-Identifier: Apache-2.0
"""A Trainer under FSDP2 loses all its machines, and resumes from a bucket. The oracle is its undisturbed run."""

import pytest
from ddp_ranks import run_ranks
from script_cluster import Team, wait_for
from trainer_records import Records

pytest.importorskip("transformers")
OPTIONS = {
    "fsdp": True,
    "fsdp_config": {"version": 2, "state_dict_type": "SHARDED_STATE_DICT"},
    "max_steps": 80,
    "save_steps": 15,
    "save_total_limit": 1,
}


@pytest.mark.long
def test_sharded_saves_resume_on_new_machines(tmp_path):
    from harness.bucket import NAME, Bucket  # script_cluster has put it on the path.

    oracle = Records(tmp_path / "undisturbed")
    run_ranks(oracle.command(**OPTIONS), [oracle.directory] * 2, GOSSIPGRAD_DDP="")
    records = Records(tmp_path / "records")
    (records.directory / "slow").write_text("0.4")
    with Team(tmp_path) as team, Bucket(team) as bucket:
        team.coordinator_variables = bucket.variables
        team.open("--files-bucket", f"s3://{NAME}")
        (team.project / "empty").touch()
        for name in "box0", "box1":
            team.add_worker(name)
        variables = {"script__env__GOSSIPGRAD_RESUME": 1, "script__env__GOSSIPGRAD_DDP": "off"}
        team.submit("job", records.command(**OPTIONS), "--ddp", "--workers=2", checkpoint__folder="out", **variables)

        def has_second_save():
            return any(each["step"] >= 30 and each.get("uploaded") for each in team.status("job")["checkpoints"])

        wait_for(has_second_save, "the second save", 300, every=0.3)
        for name in "box0", "box1":
            team.kill(name)
        team.ggctl("checkpoint", "pull", "job", "--out", "pulled")
        (save,) = tmp_path.glob("pulled/*/out/checkpoint-*")
        (records.directory / "slow").unlink()
        for name in "box2", "box3":
            team.add_worker(name)
        team.ggctl("wait", "job")
        assert not (team.state / "store.db.files/blocks").exists()
    assert records.steps("train_begin") == [0, int(save.name.removeprefix("checkpoint-"))]
    assert records.samples() == oracle.samples()
    assert records.distance(oracle) < 1e-6
