# SPDX-License-Identifier: Apache-2.0
"""The run chart renders valid Jobs, whose arguments give ggctl the job that the values describe."""

import json
import os
import re
import subprocess

import pytest
import yaml
from chart import (
    BIN,
    HELMS,
    KUBERNETES,
    ROOT,
    RUN_CHART,
    WITHOUT_TLS,
    daemon,
    flags_of,
    helm,
    objects_of,
    problems,
    render,
)
from kubeflow_trainer_api.models import TrainerV1alpha1TrainJob

LENET = (ROOT / "examples/fashion-lenet.yaml").read_text()
SCRIPT = {"command": "python train.py"}


def template(values, *flags, **more):
    text = json.dumps({"image": "example.com/train:1"} | values)
    return helm("template", "trial", RUN_CHART, "--values=-", *flags, input=text, check=False, **more)


def job_of(values, *flags):
    done = template(values, *flags)
    assert done.returncode == 0, done.stderr
    return objects_of(done.stdout)[-1]


def container_of(job):
    return job["spec"]["template"]["spec"]["containers"][0]


def submitter_of(job):
    return job["spec"]["template"]["spec"]["initContainers"][0]


def expand(text):
    """Does what the kubelet does to arguments and variables."""
    return re.sub(r"\$\$|\$\(\w+\)", lambda match: "$" if match[0] == "$$" else "EXPANDED", text)


def training_spec(job, directory):
    container = submitter_of(job)
    env = {item["name"]: item.get("value") for item in container["env"]}
    command = [BIN / "ggctl", "apply", "--name=trial", "--dry-run=client", "-o", "json"]
    command += map(expand, container["args"])
    job_file = expand(env.get("GG_RUN_JOB_FILE", ""))
    printed = subprocess.check_output(command, input=job_file, text=True, cwd=directory)
    # ggctl prints a job file, in which $$ is a literal $.
    return json.loads(printed.replace("$$", "$"))["spec"]


@pytest.mark.parametrize("version", HELMS)
def test_kubernetes_accepts_a_run_with_an_example_of_every_value(version):
    schema = json.loads((RUN_CHART / "values.schema.json").read_text())
    values = {name: value["examples"][0] for name, value in schema["properties"].items() if "examples" in value}
    values |= SCRIPT | {"gpus": 2, "queue": "team", "suspend": True, "activeDeadlineSeconds": 10_000_000}
    script = ROOT / "examples/pytorch/spirals.py"
    done = template(values, f"--set-file=files.train.py={script}", version=version)
    assert done.returncode == 0, done.stderr
    files, job = objects_of(done.stdout)
    for kubernetes in KUBERNETES:
        assert problems([files, job], kubernetes) == []
    assert files["data"] == {"train.py": script.read_text()}
    assert job["metadata"]["labels"]["kueue.x-k8s.io/queue-name"] == "team"
    assert container_of(job)["resources"]["limits"]["nvidia.com/gpu"] == 2


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (SCRIPT, {"workers.min": 2, "checkpoint.upload": True, "model.upload": True, "workers.dedicated": True}),
        ({"command": "python 'a b' '$(HOME)'"}, {"script.command": ["python", "a b", "$(HOME)"]}),
        ({"command": ["python", 10_000_000, "$$"]}, {"script.command": ["python", "10000000", "$$"]}),
        ({"command": ["a", 3e-4, -0.5, 1.5e-8, 0]}, {"script.command": ["a", "0.0003", "-0.5", "1.5e-8", "0"]}),
        ({"command": "python \\\r\n a.py\r\n --fast\r\n"}, {"script.command": ["python", "a.py", "--fast"]}),
        (SCRIPT | {"workers": 8, "minWorkers": 3}, {"workers.min": 3, "workers.max": 8}),
        (SCRIPT | {"job": {"workers": {"max": 5}}}, {"workers.min": 5, "workers.max": 5}),
        (SCRIPT | {"gpus": 4}, {"script.processes": 4}),
        (SCRIPT | {"gpus": 4, "processes": 0}, {"script.processes": 0}),
        (SCRIPT | {"job": {"checkpoint": {"folder": ""}}}, {"checkpoint.folder": "", "checkpoint.upload": False}),
        (SCRIPT | {"job": {"checkpoint": {"folder": "/shared", "upload": False}}}, {"checkpoint.upload": False}),
        (SCRIPT | {"job": {"exchange": {"tune": False}}}, {"exchange.tune": "none"}),
        (SCRIPT | {"ddp": True}, {"script.ddp": True, "model.output": "", "checkpoint.upload": False}),
        (SCRIPT | {"ddp": True, "job": {"checkpoint": {"folder": "saves"}}}, {"checkpoint.upload": True}),
        ({"jobFile": LENET}, {"workers.max": 4, "model.name": "lenet"}),
        ({"jobFile": "\ufeff" + LENET.replace("\n", "\r\n")}, {"workers.max": 4}),
        ({"jobFile": LENET, "workers": 2}, {"workers.min": 2, "workers.max": 2}),
        ({"jobFile": LENET + "  checkpoint: {folder: /shared}\n"}, {"checkpoint.folder": "/shared"}),
        ({"job": {"model": {"name": "mlp", "hidden": [8, 4]}, "data.format": "synthetic"}}, {"model.hidden": [8, 4]}),
    ],
)
def test_ggctl_gets_the_job_that_the_values_describe(values, expected, tmp_path):
    job = job_of(values)
    spec = training_spec(job, tmp_path)
    del spec["chosen"]
    fields = {f"{section}.{name}": value for section in spec for name, value in spec[section].items()}
    assert {path: fields[path] for path in expected} == expected
    assert job["spec"]["completions"] == job["spec"]["parallelism"] == fields["workers.max"]


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({}, "nothing to train"),
        (SCRIPT | {"image": ""}, "image is required"),
        (SCRIPT | {"worker": 3}, "worker"),
        (SCRIPT | {"workers": 2, "minWorkers": 3}, "have 2 workers and need 3"),
        (SCRIPT | {"files": {"train.py": "src/train.py"}}, "--set-file"),
        (SCRIPT | {"files": {"src/train.py": "pass"}}, "plain name"),
        ({"command": ["python", True]}, "command"),
        ({"jobFile": "spec: {"}, "not valid YAML"),
        ({"jobFile": "job.yaml"}, "--set-file"),
        ({"jobFile": LENET, "gpus": 2}, "uses one GPU"),
    ],
)
def test_wrong_values_are_refused(values, words):
    done = template(values)
    assert done.returncode != 0
    assert words in done.stderr


@pytest.mark.parametrize("version", HELMS)
@pytest.mark.parametrize(
    ("gpus", "resources", "requests"),
    [
        (0, {}, {"cpu": "1", "memory": "2Gi"}),
        (1, {"limits": {"cpu": 4}}, {"cpu": "1", "memory": "2Gi"}),
        (8, {}, {"cpu": "8", "memory": "16Gi"}),
        (0, {"limits": {"nvidia.com/gpu": 4}}, {"cpu": "4", "memory": "8Gi"}),
        (8, {"requests": {"cpu": "1"}}, {"cpu": "1", "memory": "16Gi"}),
        (8, {"requests": {"cpu": None, "memory": 10**10}}, {"memory": 10**10}),
        (8, {"limits": {"memory": "12Gi"}}, {"cpu": "8", "memory": "12Gi"}),
        (8, {"requests": None}, None),
    ],
)
def test_requests_grow_with_the_gpus_unless_they_are_given(gpus, resources, requests, version):
    done = template(SCRIPT | {"gpus": gpus, "resources": resources}, version=version)
    assert done.returncode == 0, done.stderr
    assert container_of(objects_of(done.stdout)[-1])["resources"].get("requests") == requests


def test_a_pod_may_lock_memory_only_on_request():
    closed = container_of(job_of(SCRIPT))["securityContext"]
    assert closed == {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    values = SCRIPT | {"ipcLock": True, "securityContext": {"capabilities": {"add": ["DAC_OVERRIDE"]}}}
    opened = container_of(job_of(values))["securityContext"]
    assert opened["capabilities"] == {"drop": ["ALL"], "add": ["DAC_OVERRIDE", "IPC_LOCK"]}
    assert opened["allowPrivilegeEscalation"]


@pytest.mark.parametrize(
    ("command", "tls", "words"),
    [("sh prepare.sh\nsh train.sh\n", "false", "sh train.sh"), ("true", "true", "submit-tls is missing")],
)
def test_the_workers_container_says_why_a_job_is_refused_and_fails_it_without_a_retry(command, tls, words, tmp_path):
    job = job_of({"command": command})
    env = {item["name"]: expand(item.get("value", "a")) for item in container_of(job)["env"]}
    env |= {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(tmp_path)}
    env |= {"GG_RUN_COORDINATOR": "127.0.0.1:1", "GG_RUN_TLS": tls}

    def run(container):
        words = [*container["command"], *container.get("args", [])]
        words = [re.sub("/run/gossipgrad-submission|/etc/gossipgrad", str(tmp_path), expand(word)) for word in words]
        return subprocess.run(words, env=env, cwd=tmp_path, text=True, capture_output=True, check=False)

    assert run(submitter_of(job)).returncode == 0
    worker = run(container_of(job))
    assert words in worker.stdout
    assert worker.returncode in job["spec"]["podFailurePolicy"]["rules"][0]["onExitCodes"]["values"]


def test_only_the_init_container_has_the_key_that_submits():
    job = job_of(SCRIPT | {"tls": {"submitSecret": "submits", "workerSecret": "works"}})
    volumes = job["spec"]["template"]["spec"]["volumes"]
    secrets = {volume["name"]: volume["secret"]["secretName"] for volume in volumes if "secret" in volume}
    for container, secret in (submitter_of(job), "submits"), (container_of(job), "works"):
        assert [secrets[mount["name"]] for mount in container["volumeMounts"] if mount["name"] in secrets] == [secret]


def test_the_worker_has_every_flag_and_gets_each_once():
    job = job_of({"jobFile": LENET, "gpus": 1, "extraArgs": ["--threads=3", "--topology=rack=it's $(HOME)"]})
    arguments = expand(container_of(job)["command"][2]).split("exec gg-worker")[1]
    words = subprocess.check_output(["sh", "-c", f"printf '%s\\n' {arguments}"], text=True).splitlines()
    assert {"--device=cuda", "--threads=3", "--topology=rack=it's $(HOME)"} <= set(words)
    flags = [word.split("=")[0] for word in words if not word.startswith("--topology")]
    assert sorted(flags) == sorted(set(flags) & flags_of("gg-worker"))


@pytest.mark.parametrize(("profile", "is_public"), [("tls-secret", False), ("monitoring", True)])
def test_metrics_are_public_only_with_monitoring(profile, is_public):
    cluster = render(profile)
    (published,) = [item["data"] for item in cluster if item["metadata"]["name"] == "train-gg-runs"]
    container = container_of(job_of(SCRIPT))
    keys = {item["name"]: item.get("valueFrom", {}).get("configMapKeyRef", {}).get("key") for item in container["env"]}
    env = {name: published[key] for name, key in keys.items() if key in published}
    arguments = expand(container["command"][2]).split("exec gg-worker")[1]
    of_run = subprocess.check_output(["/bin/sh", "-c", f"echo {arguments}"], env=env, text=True).split()
    for words in of_run, daemon(cluster, "coordinator")["args"], daemon(cluster, "worker")["args"]:
        assert ("--public-metrics" in words) == is_public


def test_a_run_finds_the_secrets_of_cert_manager_and_stays_out_of_the_pool():
    cluster = render("tls-certmanager")
    pod = job_of(SCRIPT | {"cluster": "train"})["spec"]["template"]
    certificates = {item["spec"]["secretName"]: item["spec"] for item in cluster if item["kind"] == "Certificate"}
    secrets = [volume["secret"]["secretName"] for volume in pod["spec"]["volumes"] if "secret" in volume]
    roles = [certificates[secret]["subject"]["organizations"] for secret in secrets]
    assert roles == [["gossipgrad:submit"], ["gossipgrad:worker"]]
    for item in cluster:
        if selector := item.get("spec", {}).get("selector"):
            assert not selector.get("matchLabels", selector).items() <= pod["metadata"]["labels"].items()


def test_kubeflows_sdk_knows_every_field_of_the_trainjob():
    example = yaml.safe_load((ROOT / "examples/kubernetes/trainjob.yaml").read_text())
    # The SDK refuses wrong types, and drops unknown fields.
    assert TrainerV1alpha1TrainJob.from_dict(example).to_dict() == example


def test_the_keda_example_names_the_pool_and_a_metric_that_exists():
    spec = yaml.safe_load((ROOT / "examples/kubernetes/keda.yaml").read_text())["spec"]
    pool = objects_of(helm("template", "gossip", ROOT / "helm/gossipgrad", WITHOUT_TLS).stdout)
    assert spec["scaleTargetRef"] in [{"kind": item["kind"], "name": item["metadata"]["name"]} for item in pool]
    metric = re.search(r"gossipgrad_\w+", spec["triggers"][0]["metadata"]["query"])[0]
    assert f"`{metric}`" in subprocess.check_output([BIN / "gg-worker", "--print-metrics-markdown"], text=True)


@pytest.mark.skipif("helm4" not in HELMS, reason="Helm 3 asks a cluster before it shows the notes")
@pytest.mark.parametrize(
    ("values", "warnings"),
    [
        ("ddp=false", 0),
        ("queue=team,suspend=true", 1),
        ("ddp=true", 2),
        ("ddp=true,job.model.output=out,job.checkpoint.folder=saves", 0),
        ("ddp=true,volumeMounts[0].name=a,volumeMounts[0].mountPath=/a", 0),
        ("ddp=true,volumeMounts[0].name=a,volumeMounts[0].mountPath=/a,volumeMounts[0].readOnly=true", 2),
    ],
)
def test_the_notes_warn_of_lost_files_and_of_a_suspension_under_kueue(values, warnings):
    done = helm("install", "trial", RUN_CHART, "--dry-run=client", f"--set=image=a,command=b,{values}")
    assert done.stdout.count("WARNING") == warnings
