# SPDX-License-Identifier: Apache-2.0
"""The charts of each release (`releases`) upgrade to today's, with --reuse-values and while their Pods run."""

import concurrent.futures
import itertools
import json
import shutil
import subprocess
import tarfile

import jsonschema
import pytest
import yaml
from chart import BIN, CHART, HELMS, ROOT, RUN_CHART, WITHOUT_TLS, helm, objects_of, profile_file
from control_plane import ControlPlane, cluster, here
from processes import PATIENCE
from test_cluster import JOB, resource

ARCHIVES = {path.name.removesuffix(".tar.gz"): path for path in (ROOT / "tests/chart/releases").glob("*.tar.gz")}
RELEASES = sorted(ARCHIVES)


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """Returns the directory of each release's charts."""
    directory = tmp_path_factory.mktemp("releases")
    for release, path in ARCHIVES.items():
        with tarfile.open(path) as archive:
            archive.extractall(directory / release, filter="data")
    return {release: directory / release / "helm" for release in RELEASES}


class Namespace:
    """A new namespace, in which one version of Helm works."""

    def __init__(self, plane, name, version):
        self.plane = plane
        self.name = f"{name.replace('.', '-')}-{version}"
        self.version = version
        plane.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.name}})

    def helm(self, *arguments, values=None, fails=False):
        flags = [f"--kubeconfig={self.plane.kubeconfig}", f"--namespace={self.name}", f"--timeout={PATIENCE}s"]
        flags += ["--values=-"] if values else []
        done = helm(*arguments, *flags, version=self.version, check=False, input=json.dumps(values))
        assert (done.returncode != 0) == fails, f"{self.name}: helm {arguments}: {done.stderr[-2000:]}"
        return done.stdout + done.stderr

    def get(self, group, path):
        return self.plane.call("GET", f"{group}/namespaces/{self.name}/{path}")

    def pods(self, selector):
        """Returns the UIDs of the Pods with this label."""
        return {pod["metadata"]["uid"] for pod in self.get("/api/v1", f"pods?labelSelector={selector}")["items"]}

    def await_pods(self, selector, count):
        self.plane.wait_for(lambda: len(self.pods(selector)) == count, f"{count} Pods in {self.name}")
        return self.pods(selector)


def side_by_side(function, cases):
    """Calls the function for all cases at once, since each mostly waits for Kubernetes."""
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
        futures = [pool.submit(function, *case) for case in cases]
    failures = [future.exception() for future in futures if future.exception()]
    if failures:
        raise ExceptionGroup(f"{len(failures)} of {len(cases)} cases have failed", failures)


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize(
    ("profile", "flags"),
    [
        ("all", []),
        ("rdma-shared", ["--set=worker.allowScripts=true,networkPolicy.enabled=true,coordinator.filesBucket=s3://b"]),
    ],
)
def test_a_value_that_a_release_lacks_gets_todays_default(released, release, profile, flags, tmp_path):
    """--reuse-values replaces the chart's defaults by those of the installed release, as this test does."""
    reused = shutil.copytree(CHART, tmp_path / "gossipgrad")
    shutil.copy(released[release] / "gossipgrad/values.yaml", reused)
    flags = [WITHOUT_TLS, f"--values={profile_file(profile)}", *flags]
    flags += ["--set=coordinator.persistence.size=1Gi,worker.persistence.size=10Gi"]
    if release == "0.6.0":  # It has this value, with a default for IPv4 alone.
        flags += ["--set-json=networkPolicy.credentialEgress=[]"]
    done = helm("template", "a", reused, *flags, check=False)
    assert done.returncode == 0, done.stderr
    assert objects_of(done.stdout) == objects_of(helm("template", "a", CHART, *flags).stdout)


def nulls(schema, defaults, depth):
    """Returns values that remove each default that may be empty, or what lies `depth` levels below it."""
    found = {}
    for key, default in defaults.items():
        inner = schema["properties"][key] if schema else None
        if inner and "required" in inner and "examples" not in inner:  # This is a group of values.
            found[key] = nulls(inner, default, depth)
        elif depth and isinstance(default, dict) and default:
            found[key] = nulls(None, default, depth - 1)
        elif not inner or any(map(jsonschema.Draft7Validator(inner).is_valid, ("", [], {}))):
            found[key] = None
    return found


def without(defaults, removed):
    """Returns the defaults that Helm keeps when it merges values that have nulls."""
    kept = {key: value for key, value in defaults.items() if removed.get(key, True) is not None}
    return {key: without(value, removed[key]) if key in removed else value for key, value in kept.items()}


@pytest.mark.parametrize("depth", range(3))
@pytest.mark.parametrize("chart", [CHART, RUN_CHART], ids=lambda chart: chart.name)
def test_a_default_that_was_removed_stays_removed(chart, depth, tmp_path):
    """--reuse-values takes the defaults without the removed keys, so the user's nulls reach the chart."""
    defaults = yaml.safe_load((chart / "values.yaml").read_text())
    removed = nulls(json.loads((chart / "values.schema.json").read_text()), defaults, depth)
    reused = shutil.copytree(chart, tmp_path / chart.name)
    (reused / "values.yaml").write_text(json.dumps(without(defaults, removed)))
    flags = "image=train,command=python,gpus=2"
    if chart == CHART:
        flags = "coordinator.filesBucket=s3://b,networkPolicy.enabled=true,monitoring.dashboards.enabled=true"
        flags += ",monitoring.scrape.enabled=true,monitoring.prometheusRule.enabled=true,worker.gpu.enabled=true"
        flags += ",tls.enabled=true,tls.secrets.coordinator=c,tls.secrets.worker=w"
    version = HELMS[depth % len(HELMS)]
    first, second = (
        helm("template", "a", path, "-f-", f"--set={flags}", input=json.dumps(removed), version=version, check=False)
        for path in (chart, reused)
    )
    assert (first.returncode, second.returncode) == (0, 0), first.stderr + second.stderr
    assert objects_of(second.stdout) == objects_of(first.stdout)


@pytest.mark.control_plane
def test_a_pool_of_each_release_is_upgraded_while_it_trains(released, tmp_path):
    """The Pods run today's programs under each image tag. tests/cluster opens what earlier programs have stored."""
    values = {
        "coordinator": {"extraArgs": ["--lease-seconds=30"], "terminationGracePeriodSeconds": 5},
        "worker": {"extraArgs": ["--fail-points=step=sleep(100)"], "resources": {"limits": {"memory": None}}},
        "networkPolicy": {"enabled": True},
    }
    (tmp_path / "job.yaml").write_text(yaml.safe_dump(JOB))

    def upgrade(release, version):
        space = Namespace(plane, release, version)
        name = f"from-{space.name}"
        tls_flags = []

        def ggctl(*arguments):
            address = space.get("/api/v1", f"pods/{name}-gossipgrad-coordinator-0")["status"]["podIP"]
            command = [BIN / "ggctl", f"--server={here(address)}:7070", *tls_flags, *arguments]
            return subprocess.check_output(command, text=True, timeout=PATIENCE)

        def status():
            return json.loads(ggctl("get", "job/long", "-o", "json"))["items"][0]["status"]

        def await_training(past_step):
            def trains():
                now = status()
                assert now["state"] not in ("Failed", "Cancelled"), now
                return now["state"] == "Running" and now["progress"]["step"] > past_step

            plane.wait_for(trains, f"the job in {space.name} to pass step {past_step}")

        space.helm("install", name, released[release] / "gossipgrad", "--wait", values=values)
        secret = f"{name}-gossipgrad-client-tls"
        if space.get("/api/v1", f"secrets/{secret}"):  # This release has TLS by default.
            tls_flags.append(f"--tls={plane.fetch_secret(space.name, secret, tmp_path / name)}")
        ggctl("submit", "-f", tmp_path / "job.yaml", "--set=workers.min=1")
        await_training(0)
        step = status()["progress"]["step"]
        space.helm("upgrade", name, CHART, "--reuse-values", "--wait")
        await_training(max(step, status()["progress"]["step"]))
        tags = {pod["spec"]["containers"][0]["image"].split(":")[1] for pod in space.get("/api/v1", "pods")["items"]}
        assert tags == {yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]}

    with cluster(tmp_path, volumes=len(RELEASES)) as plane:
        side_by_side(upgrade, list(zip(RELEASES, itertools.cycle(HELMS))))


def immutable_jobset():
    """Returns JobSet's definition, with the fields that its rules and its webhook let nobody change."""
    definition = resource("jobset.x-k8s.io/v1alpha2/JobSet")
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    fixed = {"x-kubernetes-validations": [{"rule": "self == oldSelf", "message": "field is immutable"}]}
    jobs = {"type": "array", "maxItems": 1, "items": anything}
    fields = {"failurePolicy": anything | fixed, "network": anything | fixed, "replicatedJobs": jobs | fixed}
    schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    schema["properties"] = {"spec": anything | {"properties": fields}}
    return definition


def upgrade_a_run(plane, version):
    space = Namespace(plane, "run", version)
    values = {
        "image": "example.com/train:1",
        "command": "python train.py",
        "cluster": "train",
        "gpus": 4,
        "env": {"TOKEN": {"valueFrom": {"secretKeyRef": {"name": "hub", "key": "token"}}}},
        "envFrom": [{"secretRef": {"name": "keys"}}],
    }
    space.helm("install", "train", RUN_CHART, values=values)
    pods = space.await_pods("job-name=train", 2)
    space.helm("upgrade", "train", RUN_CHART, "--reuse-values", "--set=activeDeadlineSeconds=9999")
    space.helm("upgrade", "train", RUN_CHART, values=values)
    assert space.pods("job-name=train") == pods
    assert "immutable" in space.helm("upgrade", "train", RUN_CHART, values=values | {"image": "other"}, fails=True)
    space.helm("upgrade", "train", RUN_CHART, "--reuse-values", "--set=suspend=true")
    space.await_pods("job-name=train", 0)
    space.helm("upgrade", "train", RUN_CHART, "--reuse-values", "--set=suspend=false")
    space.await_pods("job-name=train", 2)


def upgrade_batch_workers(plane, charts, version, controller):
    space = Namespace(plane, f"{controller}-{charts.parent.name}", version)
    group = "/apis/batch/v1" if controller == "job" else "/apis/jobset.x-k8s.io/v1alpha2"
    path = f"{controller}s/train-gossipgrad-worker"
    space.helm("install", "train", charts / "gossipgrad", f"--values={charts}/gossipgrad/ci/{controller}-values.yaml")
    assert "immutable" in space.helm("upgrade", "train", CHART, "--reuse-values", fails=True)

    plane.call("DELETE", f"{group}/namespaces/{space.name}/{path}?propagationPolicy=Background")
    space.helm("upgrade", "train", CHART, "--reuse-values")
    assert "GOSSIPGRAD_EPHEMERAL" in json.dumps(space.get(group, path))


def upgrade_to_todays_defaults(plane, charts, version):
    """Without --reuse-values, today's defaults apply. A release keeps the size of its claims, and stays without TLS."""
    space = Namespace(plane, f"defaults-{charts.parent.name}", version)
    values = {"worker": {"persistence": {"enabled": True}}}
    space.helm("install", "train", charts / "gossipgrad", values=values)
    notes = space.helm("upgrade", "train", CHART, values=values)
    assert "claim of 1Gi" in notes and "not secured" in notes

    # The guide's way to enlarge the claim must not turn TLS on.
    space.await_pods("app.kubernetes.io/component=coordinator", 1)
    path = "statefulsets/train-gossipgrad-coordinator"
    plane.call("DELETE", f"/apis/apps/v1/namespaces/{space.name}/{path}?propagationPolicy=Orphan")
    plane.wait_for(lambda: not space.get("/apis/apps/v1", path), "the StatefulSet's deletion")
    notes = space.helm("upgrade", "train", CHART, values=values)
    assert "claim of 1Gi" not in notes and "not secured" in notes

    assert "not secured" not in space.helm("upgrade", "train", CHART, "--reuse-values", "--set=tls.enabled=true")
    assert space.get("/api/v1", "secrets/train-gossipgrad-ca-tls")


@pytest.mark.control_plane
def test_a_release_of_an_earlier_chart_keeps_its_settings_and_gets_a_new_job(released, tmp_path):
    """The controllers make the Pods, but no node starts them."""
    with ControlPlane(tmp_path) as plane:
        plane.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", immutable_jobset())
        plane.wait_for(lambda: plane.call("GET", "/apis/jobset.x-k8s.io/v1alpha2/jobsets"), "JobSet's definition")
        cases = [(upgrade_a_run, version) for version in HELMS]
        cases += [(upgrade_batch_workers, released["0.1.0"], version, "job") for version in HELMS]
        cases += [(upgrade_batch_workers, released["0.1.0"], HELMS[-1], "jobset")]
        cases += [(upgrade_to_todays_defaults, released["0.6.0"], version) for version in HELMS]
        side_by_side(lambda function, *case: function(plane, *case), cases)
