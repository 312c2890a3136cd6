# SPDX-License-Identifier: Apache-2.0
"""However a run ends, its Job says so, its log says why, and no Pod keeps running."""

import json
import time

import pytest
from runs import RecordedRun, Run
from user import guide

FAILS_IN_TRAINING = """
import gossipgrad, torch
model = torch.nn.Linear(1, 1)
optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
job = gossipgrad.join(model, optimizer)
loader = job.loader(torch.ones(640, 1), 16, epochs=5)
for epoch in job.epochs():
    for x in loader:
        optimizer.zero_grad()
        model(x).sum().backward()
        optimizer.step()
        if epoch == 2:
            raise ValueError("a bad batch")
"""
FAILS_ON_ONE_RANK = """
import torch.distributed as dist
dist.init_process_group("gloo")
if dist.get_rank() == 1:
    raise ValueError("a bad batch")
dist.barrier()
"""
BUILT_IN = {"model": {"name": "mlp"}, "data": {"format": "synthetic", "train_samples": 512}}
ENDLESS = BUILT_IN | {"train": {"epochs": 1000000}}


@pytest.mark.parametrize(
    ("script", "flags"),
    [('raise ValueError("a bad batch")\n', ""), (FAILS_IN_TRAINING, ""), (FAILS_ON_ONE_RANK, " --set ddp=true")],
    ids=["start", "training", "ddp"],
)
def test_a_failing_script_fails_the_job_with_its_traceback(user, script, flags):
    (user.home / "train.py").write_text(script)
    run = Run(user, "trial")
    start = time.monotonic()
    user.run(guide("helm install trial") + flags)
    run.ends("Failed")
    print(f"Failed {time.monotonic() - start:.0f} s after helm install")
    # The first exit code fails the Job: no back-off delays it.
    assert run.job_status()["conditions"][-1]["reason"] == "PodFailurePolicy"
    assert run.job_status()["failed"] <= 2
    for words in ("Traceback (most recent call last)", 'train.py", line', "ValueError: a bad batch"):
        assert words in run.logs()


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"job": BUILT_IN | {"train": {"epoch": 1}}}, "epochs"),
        ({"job": BUILT_IN, "tls": {"submitSecret": "absent"}}, "Secret absent is missing"),
        ({"job": BUILT_IN, "tls": {"submitSecret": "gossip-gossipgrad-worker-tls"}}, "submit"),
        ({"command": "pyton train.py"}, "pyton"),
    ],
    ids=["field", "secret", "role", "program"],
)
def test_a_mistake_fails_the_job_without_a_retry(user, values, words):
    run = Run(user, "mistake")
    run.install(**values)
    run.ends("Failed")
    assert run.job_status()["failed"] <= 2
    assert words in run.logs()


def test_helm_refuses_a_cluster_that_is_not_there(user):
    install = "helm install lost helm/gossipgrad-run -n training --set image=a,command=b,cluster=gosip"
    assert 'no gossipgrad release "gosip"' in user.run(install, fails=True)


def test_arguments_and_variables_reach_the_script_unchanged(user):
    words = ["two words", "$(HOME)", "$HOME", "$$", "`id`", "'\"", "*", "--set=a", "", "ü"]
    script = "import json, os, sys; print(json.dumps([*sys.argv[1:], os.environ['NOTE'], os.environ['TOKEN']]))"
    user.run("kubectl create secret generic -n training token --from-literal=TOKEN=abc")
    run = Run(user, "words")
    run.install(
        command=["python", "-c", script, *words],
        ddp=True,
        env={"NOTE": "$(HOME) $$"},
        envFrom=[{"secretRef": {"name": "token"}}],
    )
    run.ends("Complete")
    assert json.dumps([*words, "$(HOME) $$", "abc"]) in run.logs()


def test_a_script_has_no_key_that_submits(user):
    run = Run(user, "keyless")
    run.install(command=["sh", "-c", "! test -e /etc/gossipgrad/submit"], ddp=True)
    run.ends("Complete")


def test_a_cancelled_run_fails(user):
    run = Run(user, "cancelled")
    run.install(job=ENDLESS)
    user.run("until ggctl wait cancelled '--for=step>1'; do sleep 1; done; ggctl cancel cancelled")
    run.ends("Failed")
    assert "cancelled with ggctl" in run.logs()


def test_a_run_past_its_deadline_fails(user):
    run = Run(user, "late")
    run.install(job=ENDLESS, activeDeadlineSeconds=15)
    run.ends("Failed")
    assert run.job_status()["conditions"][-1]["reason"] == "DeadlineExceeded"


def test_a_pod_that_gets_its_node_after_the_end_does_not_train_again(user, plane):
    cpus = int(plane.list("/api/v1/nodes")[0]["status"]["allocatable"]["cpu"])
    run = Run(user, "spare")
    run.install(job=BUILT_IN, workers=3, minWorkers=2, resources={"requests": {"cpu": f"{600 * cpus}m"}})
    run.ends("Complete")
    assert len(run.pods("Succeeded")) == 3
    assert user.run("ggctl get jobs -o name").split().count("job/spare") == 1


def test_a_run_that_is_deleted_and_created_again_at_once_starts_from_the_beginning(user):
    first = RecordedRun(user, "spirals")
    first.start()
    first.trains_on(2)
    second = RecordedRun(user, "spirals")
    second.hurry()
    user.run(guide("helm uninstall spirals"))
    second.start()
    second.ends("Complete")
    assert second.samples_read() == len(second.weights())
