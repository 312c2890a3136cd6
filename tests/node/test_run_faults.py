# SPDX-License-Identifier: Apache-2.0
"""A run survives what Kubernetes does to its Pods: it keeps its progress, and every sample reaches its model."""

import json

import pytest
from runs import RecordedRun, Run
from user import guide

SAMPLES = 64_000


@pytest.fixture
def run(user):
    """Has the name that the guide's commands use."""
    run = RecordedRun(user, "spirals")
    run.start()
    run.trains_on(2, steps=60)
    assert {pod["spec"]["nodeName"] for pod in run.pods().values()} == {"node-1", "node-2"}
    return run


def assert_completes_with_every_sample(run):
    run.hurry()
    run.ends("Complete")
    assert sum(weight > 0 for weight in run.weights()) == SAMPLES
    assert "StartedOver" not in [event["reason"] for event in run.training()["events"]]
    assert run.job_status().get("failed", 0) == 0
    print(f"samples read twice: {run.samples_read() - SAMPLES:.0f}")


def suspend_and_resume(run):
    run.user.run(guide('"suspend": true'))
    run.wait_until_no_pods()
    run.user.run(guide('"suspend": false'))


def test_two_suspensions(run):
    read_before = run.samples_read()
    for _ in range(2):
        suspend_and_resume(run)
        run.trains_on(2)
    assert_completes_with_every_sample(run)
    assert run.samples_read() - SAMPLES < read_before / 4


def test_a_built_in_job_resumes_after_a_suspension(user):
    run = Run(user, "spirals")
    data = {"format": "synthetic", "train_samples": 4096}
    run.install(job={"model": {"name": "mlp"}, "data": data, "train": {"epochs": 1000000}})
    user.cluster.wait_for(lambda: run.job_status().get("ready") == 2, "both workers")
    user.run("ggctl wait spirals '--for=step>100'")
    suspend_and_resume(run)
    user.run(f"ggctl wait spirals '--for=step>{run.training()['progress']['step'] + 100}'")
    # The Pod that stops last may have written the checkpoint alone.
    assert {"Resumed", "Resized"} & {event["reason"] for event in run.training()["events"]}


def test_a_ddp_program_keeps_its_checkpoint_through_a_suspension_and_an_eviction(user):
    run = RecordedRun(user, "spirals")
    job = {"checkpoint": {"folder": "saves"}, "model": {"output": "marks.json"}}
    run.start("marks_ddp.py", "saves", ddp=True, job=job)
    run.trains_on(2, steps=200)
    read_before = run.samples_read()
    suspend_and_resume(run)
    run.trains_on(2)
    evicted = run.members()[0]
    run.evict(evicted)
    user.cluster.wait_for(lambda: evicted not in run.pods("Running"), "the evicted Pod to end")
    run.hurry()
    run.ends("Complete")
    assert len(json.loads(run.pull_model("marks.json"))) == SAMPLES
    assert 0 <= run.samples_read() - SAMPLES < read_before


def test_the_eviction_of_rank_0(run):
    members = run.members()
    run.evict(members[0])
    run.trains_on(1)
    run.trains_on(2)
    assert members[1] in run.members().values()
    assert_completes_with_every_sample(run)


def test_a_drained_node(run, user):
    try:
        user.run("kubectl drain node-2 --delete-emptydir-data")
        run.trains_on(2)
        assert {pod["spec"]["nodeName"] for pod in run.pods("Running").values()} == {"node-1"}
    finally:
        user.run("kubectl uncordon node-2")
    assert_completes_with_every_sample(run)


def test_a_drain_that_takes_the_coordinator_too(run, user):
    try:
        user.run("kubectl drain node-1 --delete-emptydir-data")
    finally:
        user.run("kubectl uncordon node-1")
    run.trains_on(2)
    user.run("until ggctl get jobs; do sleep 1; done")
    assert_completes_with_every_sample(run)


def test_a_silent_node_that_is_taken_out_of_service(run, user, plane):
    with plane.nodes[1].silent():
        run.trains_on(1)
        user.run("kubectl wait node/node-2 --for=condition=Ready=Unknown --timeout=3m")
        user.run("NODE=node-2\n" + guide("out-of-service"))
        try:
            assert_completes_with_every_sample(run)
        finally:
            user.run("kubectl taint node node-2 node.kubernetes.io/out-of-service-")
    plane.wait_for_nodes()


def test_a_silent_node_that_returns_after_the_training(run, user, plane):
    with plane.nodes[1].silent():
        run.trains_on(1)
        run.hurry()
        plane.wait_for(lambda: run.pods("Succeeded"), "the other Pod to finish the training")
    assert_completes_with_every_sample(run)
    plane.wait_for_nodes()
