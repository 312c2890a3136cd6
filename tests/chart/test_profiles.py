# SPDX-License-Identifier: Apache-2.0
"""Each profile of helm/gossipgrad/ci: accepted by Helm 3 and 4, by three versions of Kubernetes, and by its Pod Security level."""
import subprocess
import sys

import pytest
import yaml

from chart import BIN, CHART, HELMS, KUBERNETES, PROFILES, ROOT, daemon, helm, name_of, pod_templates, problems, profile_file, render, security_level, text_of


def test_files_are_clean_yaml():
    files = [CHART / "values.yaml", CHART / "Chart.yaml", CHART / "ci", ROOT / "deploy/kustomize", ROOT / "scripts/chart", ROOT / "tests/chart"]
    done = subprocess.run([sys.executable, "-m", "yamllint", "--strict", "-c", ROOT / "tests/chart/yamllint.yaml", *files], text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("program", ["gg-coordinator", "gg-worker"])
def test_the_chart_installs_this_release(program):
    release = subprocess.run([BIN / program, "--version"], text=True, capture_output=True, check=True).stdout.split()[-1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == release


@pytest.mark.parametrize("version", ["helm3", "helm4"])
def test_lint(version):
    if version not in HELMS:
        pytest.skip(f"{version} is not installed, and there is no micromamba to get it with")
    helm("lint", "--strict", CHART, version=version)
    for profile in PROFILES:
        done = helm("lint", "--strict", CHART, f"--values={profile_file(profile)}", version=version, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("profile", [None, *PROFILES])
def test_kubernetes_takes_every_object(profile):
    for kubernetes in KUBERNETES:
        first, *others = [sorted(render(profile, version=version, kubernetes=kubernetes), key=name_of) for version in HELMS]
        assert all(other == first for other in others), "Helm 3 and 4 do not render the same"
        assert problems(first, kubernetes) == []


@pytest.mark.parametrize("profile", PROFILES)
def test_rendered_twice_is_the_same(profile):
    text_again = text_of.__wrapped__(profile)
    assert text_again == text_of(profile)


def breaks_baseline(pod):
    spec = pod["spec"]
    yield from (key for key in ("hostNetwork", "hostPID", "hostIPC") if spec.get(key))
    yield from (f"volume {v['name']} of the host" for v in spec.get("volumes", []) if "hostPath" in v)
    for container in spec["containers"]:
        context = container["securityContext"]
        added = set(context.get("capabilities", {}).get("add", []))
        if context.get("privileged") or added - {"NET_BIND_SERVICE", "CHOWN", "KILL", "SETUID", "SETGID"}:
            yield f"{container['name']}: privileged or {sorted(added)}"


def breaks_restricted(pod):
    """https://kubernetes.io/docs/concepts/security/pod-security-standards/"""
    spec = pod["spec"]
    yield from breaks_baseline(pod)
    allowed = {"configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "persistentVolumeClaim", "projected", "secret"}
    yield from (f"volume {v['name']}" for v in spec.get("volumes", []) if not allowed & v.keys())
    for container in spec["containers"]:
        context = {**spec["securityContext"], **container["securityContext"]}
        if context.get("runAsNonRoot") is not True or context.get("runAsUser") == 0:
            yield f"{container['name']} may be root"
        if context.get("allowPrivilegeEscalation") is not False:
            yield f"{container['name']} may gain privileges"
        if context.get("capabilities", {}).get("drop") != ["ALL"]:
            yield f"{container['name']} keeps capabilities"
        if context.get("seccompProfile", {}).get("type") not in ("RuntimeDefault", "Localhost"):
            yield f"{container['name']} has no seccomp profile"


@pytest.mark.parametrize("profile", PROFILES)
def test_pod_security_level_is_the_one_that_the_profile_names(profile):
    level = security_level(profile)
    for item, pod in pod_templates(render(profile)):
        if level == "restricted" or not name_of(item).endswith("worker"):
            assert list(breaks_restricted(pod)) == [], name_of(item)
        else:
            assert level == "privileged"
            assert list(breaks_baseline(pod)), f"{name_of(item)} would do with less than the profile asks for"
        for container in pod["spec"]["containers"]:
            assert container["securityContext"]["readOnlyRootFilesystem"]
        assert pod["spec"]["automountServiceAccountToken"] is False


def test_scripts_get_the_image_the_gpu_shared_memory_and_a_home():
    assert "--allow-scripts" not in daemon(render(), "worker")["args"]
    objects = render("scripts", flags=("--set=worker.gpu.enabled=true",))
    worker = daemon(objects, "worker")
    assert worker["image"] == "registry.example.com/team/train:1" != daemon(objects, "coordinator")["image"]
    assert {"--allow-scripts", "--device=auto"} <= set(worker["args"])
    assert worker["resources"]["limits"]["nvidia.com/gpu"] == 1
    pod, = (pod["spec"] for _, pod in pod_templates(objects) if worker in pod["spec"]["containers"])
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    mounted = {mount["mountPath"]: volumes[mount["name"]] for mount in worker["volumeMounts"]}
    assert mounted["/dev/shm"]["emptyDir"] == {"medium": "Memory", "sizeLimit": "2Gi"}
    assert "emptyDir" in mounted[next(variable["value"] for variable in worker["env"] if variable["name"] == "HOME")]


@pytest.mark.parametrize("other", [None, "sidecars", "initContainers"])
def test_scripts_share_their_process_namespace_only_with_the_pause_container(other):
    flags = (f"--set=worker.{other}[0].name=proxy,worker.{other}[0].image=proxy",) if other else ()
    shared = any(pod["spec"].get("shareProcessNamespace") for _, pod in pod_templates(render("scripts", flags=flags)))
    assert shared == (other is None)


@pytest.mark.parametrize("path", sorted(CHART.glob("files/*/*")), ids=lambda path: path.name)
def test_rules_and_dashboards_arrive_as_they_are(path):
    """Both are full of the braces that Helm would take for its own."""
    objects = render("all")
    if path.suffix == ".json":
        assert path.read_text().rstrip() in [item["data"].get(f"gossipgrad-{path.name}", "").rstrip() for item in objects if item["kind"] == "ConfigMap"]
    else:
        assert yaml.safe_load(path.read_text()) in [item["spec"] for item in objects if item["kind"] == "PrometheusRule"]


@pytest.mark.parametrize("scripts, ports", [("true", [{"protocol": "TCP"}]), ("false", [{"port": 7080}])])
def test_only_workers_that_run_scripts_reach_each_other_on_the_ports_that_torch_picks(scripts, ports):
    objects = render("networkpolicy", flags=(f"--set=worker.allowScripts={scripts}",))
    spec, = (item["spec"] for item in objects if item["kind"] == "NetworkPolicy" and item["metadata"]["name"].endswith("-worker"))
    workers = [{"podSelector": spec["podSelector"]}]
    assert {"ports": ports, "from": workers} in spec["ingress"]
    assert {"ports": ports, "to": workers} in spec["egress"]


@pytest.mark.parametrize("bucket", ["", "s3://models/our team"])
def test_a_bucket_reaches_the_coordinator_and_opens_each_policy(bucket):
    objects = render("networkpolicy", flags=(f"--set=coordinator.filesBucket={bucket}",))
    https = {"ports": [{"protocol": "TCP", "port": 443}]}
    assert [https in item["spec"]["egress"] for item in objects if item["kind"] == "NetworkPolicy"] == [bool(bucket)] * 3
    assert (f"'--files-bucket={bucket}'" in str(objects)) == bool(bucket)
