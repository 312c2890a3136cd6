# SPDX-License-Identifier: Apache-2.0
"""The guides' commands train on two nodes, with TLS and the NetworkPolicies."""

import shutil

import yaml
from chart import ROOT
from runs import RecordedRun, Run
from torch_job import start_torch_job
from user import guide


def test_a_script_completes(user):
    printed = user.run(guide("helm install spirals"))
    Run(user, "spirals").ends("Complete")
    assert "step 1500: accuracy 9" in printed
    assert (user.home / "spirals.safetensors").stat().st_size > 4 * 64 * 64


def test_a_script_delivers_the_directory_that_it_fills(user):
    script = (ROOT / "examples/pytorch/spirals.py").read_text().replace("1500", "40").replace("spirals.pt", "out/my.pt")
    (user.home / "train.py").write_text("import os; os.makedirs('out', exist_ok=True)\n" + script)
    user.run(guide("helm install trial") + " --set job.model.output=out")
    Run(user, "trial").ends("Complete")
    user.run("ggctl model pull trial && test -s out/my.pt")


def test_lenet_completes(user):
    shutil.copytree("/usr/share/datasets/fashion-mnist", user.shared_claim("datasets") / "fashion-mnist")
    user.run(guide("helm install lenet"))
    run = Run(user, "lenet")
    run.ends("Complete")
    assert run.training()["result"]["test_accuracy"] > 0.75
    user.run("ggctl model pull lenet -o lenet.safetensors")


def test_an_unchanged_ddp_program_completes(user):
    user.run(guide("helm install ddp"))
    Run(user, "ddp").ends("Complete")
    assert (user.home / "ddp.pt").exists()


def test_the_manifest_trains_once_for_each_job_object(user):
    def submissions():
        user.run(guide("kubectl apply"))
        Run(user, "my-run").ends("Complete")
        return user.run("ggctl get jobs -o name").split().count("job/my-run")

    assert submissions() == 1
    assert submissions() == 1
    user.run("kubectl delete -n training job/my-run")
    assert submissions() == 2


def test_two_runs_at_once_keep_their_workers(user):
    short, other = RecordedRun(user, "short"), RecordedRun(user, "other")
    # The first run lacks a worker while the second one's register, so it would take one if it could.
    short.start(workers=3, minWorkers=2, suspend=True)
    user.run("""kubectl patch -n training job/short -p '{"spec": {"parallelism": 2, "suspend": false}}'""")
    short.trains_on(2)
    other.start()
    other.trains_on(2)
    for run in (short, other):
        assert set(run.members().values()) == set(run.pods())
    for run in (other, short):
        run.hurry()
        run.ends("Complete")
        assert {step.host for step in run.steps()} == {f"{run.name}-0", f"{run.name}-1"}


def test_the_network_policy_blocks_https_until_the_guide_allows_it(user):
    """The coordinator's Pod admits no HTTPS, so the target is node 1, where a closed port answers with a reset."""
    run = RecordedRun(user, "fenced")
    run.start(workers=1, nodeSelector={"kubernetes.io/hostname": "node-2"})
    run.trains_on(1, steps=1)
    connect = "import socket; socket.create_connection(('10.9.0.1', 443), 5)"
    probe = f'kubectl exec -n training job/fenced -- python -c "{connect}"'
    assert "TimeoutError" in user.run(probe, fails=True)
    user.run(guide("workerEgress[0]"))
    user.cluster.wait_for(lambda: "ConnectionRefusedError" in user.run(probe, fails=True), "the new rule")


def test_the_command_of_the_trainjob_trains_with_trainers_variables(user):
    trainer = yaml.safe_load((ROOT / "examples/kubernetes/trainjob.yaml").read_text())["spec"]["trainer"]
    run = Run(user, "trainer")
    start_torch_job(run, trainer["command"], GOSSIPGRAD_DDP="compress")
    run.ends("Complete")
    assert "loss " in user.run("kubectl logs -n training job/trainer --all-pods")


def test_the_pool_trains_uploaded_scripts_and_ddp_programs(user):
    try:
        user.run(guide("--upload examples/pytorch"))
        assert (user.home / "uploaded.safetensors").exists()
        user.run("ggctl submit --workers 2 --upload examples/pytorch --ddp --wait -- python plain_ddp.py")
    finally:
        user.run("helm upgrade gossip helm/gossipgrad -n training --reuse-values --wait --set worker.replicas=0")
