# SPDX-License-Identifier: Apache-2.0
"""A script's own torch.distributed.checkpoint in a gossiping job."""

import sys

from script_cluster import ROOT, ScriptCluster, finals


def test_a_checkpoint_holds_the_optimizer_state_of_one_worker(tmp_path):
    with ScriptCluster(2) as cluster:
        cluster.submit("job", [sys.executable, str(ROOT / "tests/python/scripts/dcp_job.py"), str(tmp_path)], 2)
        cluster.outcome("job")
    owners = finals(tmp_path)
    assert [(len(each["no group"]), each["one group"]) for each in owners] == [(1, [0])] * 2
    assert sorted(each["own directory"] for each in owners) == [[0], [1]]
