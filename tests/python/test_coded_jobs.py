# SPDX-License-Identifier: Apache-2.0
"""Script jobs with a coded encoding of allreduce."""

import sys

import pytest
from script_cluster import ROOT, ScriptCluster, finals, wait_for


def submit(cluster, out, workers, encoding, steps):
    command = [sys.executable, str(ROOT / "tests/python/scripts/coded_job.py"), str(out), str(steps)]
    cluster.submit("job", command, workers, exchange__algorithm="allreduce", exchange__encoding=encoding)


@pytest.mark.parametrize(("workers", "encoding", "errors"), [(3, "coded1", (1, 2)), (2, "coded4", (0.05, 0.2))])
def test_all_workers_get_one_gradient_without_bias_and_correct_for_its_noise(tmp_path, workers, encoding, errors):
    with ScriptCluster(workers) as cluster:
        submit(cluster, tmp_path, workers, encoding, steps=20)
        cluster.outcome("job")
    result = finals(tmp_path)[0]
    assert finals(tmp_path) == [result] * workers
    assert errors[0] < result["error"] < errors[1]
    assert result["slope"] == pytest.approx(1, abs=0.02)
    assert result["norm"] == pytest.approx(1, abs=0.03)
    assert result["moment"] == pytest.approx(1, abs=0.05)
    assert result["masked"] == 0


def test_weights_and_optimizer_states_stay_equal_through_a_kill_and_a_join(tmp_path):
    (tmp_path / "slow").touch()
    with ScriptCluster(3) as cluster:
        submit(cluster, tmp_path, 3, "coded2", steps=150)
        cluster.wait_for_step("job", 3)
        cluster.process_of["w1"].kill()
        cluster.start_worker(*cluster.flags)
        wait_for(lambda: "WorkerJoined" in cluster.ggctl("describe", "job", "job").stdout, "the join", every=0.3)
        (tmp_path / "slow").unlink()
        cluster.outcome("job")
    digests = [result["digest"] for result in finals(tmp_path)]
    assert digests == [digests[0]] * 3
