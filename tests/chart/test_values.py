# SPDX-License-Identifier: Apache-2.0
"""Values: all are in the schema, all do something, none that the schema allows renders what Kubernetes would refuse."""
import json
import re

import jsonschema
import pytest
import yaml
from hypothesis import HealthCheck, Phase, event, given, settings, strategies as st

from chart import CHART, HELMS, PROFILES, WITHOUT_TLS, daemon, helm, name_of, objects_of, pod_templates, problems, profile_file, render, text_of

SCHEMA = json.loads((CHART / "values.schema.json").read_text())
VALUES = yaml.safe_load((CHART / "values.yaml").read_text())


def leaves(schema=SCHEMA, path=()):
    """(path, schema) of each value that is set by itself."""
    for key, inner in schema["properties"].items():
        if "properties" in inner and "examples" not in inner:
            yield from leaves(inner, (*path, key))
        else:
            yield (*path, key), inner


def values_of(schema):
    """A strategy for what the schema allows. What Kubernetes defines is taken from the examples: no schema here knows all of it."""
    if "examples" in schema:
        return st.sampled_from(schema["examples"])
    if "enum" in schema:
        return st.sampled_from(schema["enum"])
    if schema.get("type") == "boolean":
        return st.booleans()
    if "pattern" in schema:
        return st.from_regex(re.compile(schema["pattern"], re.ASCII), fullmatch=True)
    assert "minimum" in schema, f"nothing is known of {schema}"
    return st.integers(schema["minimum"], min(schema.get("maximum", 10**6), 10**6))


def test_the_schema_is_one():
    jsonschema.Draft7Validator.check_schema(SCHEMA)
    jsonschema.validate(VALUES, SCHEMA)
    for _, schema in leaves():
        for example in schema.get("examples", []):
            jsonschema.validate(example, schema)


def nested(path, value):
    for key in reversed(path):
        value = {key: value}
    return value


def merged(one, other):
    return {**one, **{key: merged(one[key], value) if isinstance(value, dict) and isinstance(one.get(key), dict) else value
                      for key, value in other.items()}}


def at(values, path):
    for key in path:
        values = values[key]
    return values


LEAVES = dict(leaves())


def render_with(values, *flags, version=HELMS[-1]):
    return helm("template", "train", CHART, WITHOUT_TLS, "--namespace=research", "--values=-", *flags, version=version, check=False, input=json.dumps(values))


@st.composite
def some_values(draw):
    values = {}
    for path in draw(st.lists(st.sampled_from(sorted(LEAVES)), min_size=1, max_size=12, unique=True)):
        values = merged(values, nested(path, draw(values_of(LEAVES[path]))))
    return values


@pytest.mark.parametrize("profile", ["minimal", "job", "all"])
def test_random_values_render_what_kubernetes_takes_or_are_refused_with_a_sentence(profile):
    rendered = []

    @settings(max_examples=40, deadline=None, derandomize=True, database=None, phases=[Phase.generate, Phase.shrink], suppress_health_check=list(HealthCheck))
    @given(some_values())
    def check(values):
        done = render_with(values, f"--values={profile_file(profile)}")
        if done.returncode != 0:
            assert "invalid combination of values:\n  - " in done.stderr, done.stderr
            event("refused")
            return
        rendered.append(values)
        assert problems(objects_of(done.stdout)) == []

    check()
    assert len(rendered) > 20, "most were refused: little was tried"


def values_to_try(path):
    """Something allowed that is not the default comes first."""
    default, schema = at(VALUES, path), LEAVES[path]
    if "examples" in schema or "enum" in schema:
        choice = schema.get("examples", schema.get("enum"))
        return sorted(choice, key=lambda value: value in (default, {}, []))
    if isinstance(default, bool):
        return [not default, default]
    if isinstance(default, int):
        return [default + 1 if "ports" not in path else default + 100, max(default - 1, schema["minimum"])]
    known = {"digest": "sha256:" + "0" * 64, "cudaDigest": "sha256:" + "1" * 64, "duration": "1000h", "renewBefore": "10h", "timeout": "7s", "interval": "1m",
             "scrapeTimeout": "7s", "size": "3Gi", "shmSize": "3Gi", "resourceName": "example.com/card", "pin": "0-3", "tag": "9.9"}
    return [known.get(path[-1], "other")]


# Only the absence of defaultsVersion counts: see test_released_charts.py.
@pytest.mark.parametrize("path", sorted(LEAVES.keys() - {("defaultsVersion",)}), ids=".".join)
def test_every_value_does_something(path):
    """In one profile at least; those that are most likely to show it come first."""
    likely = {"job": "job", "gpu": "gpu", "rdma": "rdma-shared", "secrets": "tls-secret", "tls": "tls-issuer", "networkPolicy": "networkpolicy",
              "monitoring": "monitoring", "cudaDigest": "gpu", "shmSize": "scripts"}
    first = [profile for key, profile in likely.items() if key in path]
    for profile in [*first, "cpu", "all", *PROFILES]:
        for value in values_to_try(path):
            # Behind the profile: what is given last counts.
            done = helm("template", "train", CHART, WITHOUT_TLS, "--namespace=research", f"--values={profile_file(profile)}", "--kube-version=1.37.0", "--values=-",
                        check=False, input=json.dumps(nested(path, value)))
            if done.returncode != 0:
                assert "invalid combination of values" in done.stderr, done.stderr
            elif done.stdout != text_of(profile):
                return
    pytest.fail(f"{'.'.join(path)} changes nothing in any profile")


def test_every_value_that_a_template_reads_exists():
    for template in [*CHART.glob("templates/**/*.yaml"), *CHART.glob("templates/**/*.t*")]:
        text = template.read_text()
        names = dict(re.findall(r"\$(\w+) := \$?\.Values\.([\w.]+) ", text))
        read = re.findall(r"\.Values\.([\w.]+)", text)
        read += [f"{names[name]}.{rest}" for name, rest in re.findall(r"\$(\w+)\.([\w.]+)", text) if name in names]
        for path in read:
            at(VALUES, path.strip(".").split("."))  # a KeyError names what is missing


@pytest.mark.parametrize("version", HELMS)
@pytest.mark.parametrize("flag, said", [
    ("worker.replcas=3", "replcas"),
    ("coordinator.persistence.sze=1Gi", "sze"),
    ("tls.enable=true", "enable"),
    ("worker.controller=deployment", "statefulset"),
    ("worker.ports.http=0", "minimum|greater than or equal to 1"),
    ("worker.data.urls={data.example.com}", "urls.0"),
    ("worker.gpu.enabled=maybe", "boolean"),
    ("tls.enabled=true", "set tls.certManager.enabled, or tls.secrets.coordinator and tls.secrets.worker"),
    ("tls.enabled=true,tls.secrets.worker=w", "need both tls.secrets.coordinator and tls.secrets.worker"),
    ("worker.rdma.mode=shared", "worker.rdma.mode shared needs worker.rdma.resourceName"),
    ("worker.rdma.mode=sriov", "needs worker.rdma.networks"),
    ("worker.graceSeconds=60", "worker.terminationGracePeriodSeconds must be more than worker.graceSeconds"),
    ("worker.ports.http=7080", "worker.ports must differ"),
    ("worker.gpu.enabled=true,worker.gpu.count=0", "needs a GPU from worker.resourceClaims"),
    ("tls.enabled=true,tls.secrets.worker=w,tls.secrets.coordinator=c,coordinator.backup.existingClaim=backups", "coordinator.backup needs tls.secrets.client"),
    ("monitoring.prometheusRule.enabled=true,monitoring.prometheusRule.limits.GossipGradJobFailed=2", "no alert with a threshold is named GossipGradJobFailed"),
    ("monitoring.prometheusRule.enabled=true,monitoring.prometheusRule.disabled.JobFailed=true", "no alert is named JobFailed"),
    ("monitoring.scrape.enabled=true,monitoring.scrape.scrapeTimeout=1m", "scrapeTimeout must not be longer than"),
    ("tls.enabled=true,tls.certManager.enabled=true,tls.certManager.duration=720h", "duration must be longer than"),
    (f"worker.gpu.enabled=true,image.digest=sha256:{'0' * 64}", "set image.cudaDigest too"),
    ("worker.serviceAccount.name=one,coordinator.serviceAccount.name=one", "would both create the same service account"),
    ("worker.persistence.accessModes={ReadWriteOnce,ReadWriteOncePod}", "maxItems|at most 1"),
    ("log.level=null", "missing property 'level'|level is required"),
    ("worker.ports=null", "missing property 'ports'|ports is required"),
])
def test_a_mistake_is_named(version, flag, said):
    done = helm("template", CHART, WITHOUT_TLS, f"--set={flag}", version=version, check=False)
    assert done.returncode != 0
    assert re.search(said, done.stderr), done.stderr


@pytest.mark.parametrize("version", HELMS)
def test_without_a_cluster_the_user_must_name_certificates_or_opt_out(version):
    refusal = helm("template", CHART, version=version, check=False)
    assert refusal.returncode != 0 and "tls.enabled=false" in refusal.stderr
    for values in "tls.certManager.enabled=true", "tls.secrets.coordinator=c,tls.secrets.worker=w":
        objects = objects_of(helm("template", CHART, f"--set={values}", version=version).stdout)
        assert "--tls=/etc/gossipgrad/tls" in daemon(objects, "coordinator")["args"]
        assert "Secret" not in [item["kind"] for item in objects]


@pytest.mark.parametrize("version", HELMS)
def test_whatever_may_be_empty_may_be_null(version):
    values = {}
    for path, schema in LEAVES.items():
        if any(map(jsonschema.Draft7Validator(schema).is_valid, ("", [], {}))):
            values = merged(values, nested(path, None))
    switches = [".".join(path) + "=true" for path in LEAVES if path[-1] == "enabled"]
    done = render_with(values, "--set=" + ",".join(switches), version=version)
    assert done.returncode == 0, done.stderr
    objects = objects_of(done.stdout)
    assert problems(objects) == []
    assert not re.search("<nil>|<no value>", done.stdout)
    assert re.fullmatch(r"localhost/gossipgrad/gossipgrad:[\d.]+", daemon(objects, "coordinator")["image"])


@pytest.mark.parametrize("version", HELMS)
@pytest.mark.parametrize("values, name", [
    ("registry=docker.io", "localhost/gossipgrad/gossipgrad"),
    ("registry=index.docker.io", "localhost/gossipgrad/gossipgrad"),
    ("registry=,image.repository=docker.io/gossipgrad/other", "localhost/gossipgrad/other"),
    ("pullPolicy=Never", "docker.io/gossipgrad/gossipgrad"),
    ("registry=example.com:5000", "example.com:5000/gossipgrad/gossipgrad"),
    ("registry=docker.io/ada", "docker.io/ada/gossipgrad/gossipgrad"),
    ("repository=ada/gossipgrad", "docker.io/ada/gossipgrad"),
    ("registry=,image.repository=gossipgrad", "gossipgrad"),
])
def test_no_image_is_pulled_from_a_namespace_of_strangers_and_own_images_stay(version, values, name):
    objects = render(version=version, flags=(f"--set=image.tag=v7,image.{values}",))
    assert {container["image"] for _, pod in pod_templates(objects) for container in pod["spec"]["containers"]} == {f"{name}:v7"}


def test_the_data_token_comes_from_a_secret():
    source = {"valueFrom": {"secretKeyRef": {"name": "shards", "key": "token"}}}
    objects = objects_of(render_with({"worker": {"extraEnv": {"GOSSIPGRAD_DATA_TOKEN": source}}}).stdout)
    assert {"name": "GOSSIPGRAD_DATA_TOKEN", **source} in daemon(objects, "worker")["env"]


def test_each_data_url_is_a_flag():
    urls = ["https://a.example/x/", "http://b.example:9000"]
    args = daemon(objects_of(render_with({"worker": {"data": {"urls": urls}}}).stdout), "worker")["args"]
    assert [arg for arg in args if arg.startswith("--data-url")] == [f"--data-url={url}" for url in urls]


def test_a_jobset_is_not_restarted_after_a_wrong_flag_or_its_time_limit():
    jobset, = (item for item in render("jobset") if item["kind"] == "JobSet")
    rule, = jobset["spec"]["failurePolicy"]["rules"]
    assert (rule["action"], set(rule["onJobFailureReasons"])) == ("FailJobSet", {"PodFailurePolicy", "DeadlineExceeded"})


def test_values_are_not_taken_for_what_they_look_like():
    objects = objects_of(render_with({"nameOverride": "no", "worker": {"extraEnv": {"BYTES": 10**7}, "data": {"existingClaim": "data.v1"}}}).stdout)
    assert problems(objects) == []
    assert {"name": "BYTES", "value": "10000000"} in daemon(objects, "worker")["env"]


def test_releases_with_long_names_share_no_object():
    one, other = ({name_of(item) for item in objects_of(helm("template", "a" * 52 + end, CHART, WITHOUT_TLS).stdout)} for end in "12")
    assert not one & other
    assert max(len(name.split("/")[1]) for name in one) <= 63


@pytest.mark.parametrize("release", ["1st", "run.1"])
def test_a_release_whose_name_no_service_may_have_is_refused(release):
    assert "or set fullnameOverride" in helm("template", release, CHART, WITHOUT_TLS, check=False).stderr
    helm("template", release, CHART, WITHOUT_TLS, "--set=fullnameOverride=first")


def test_all_mistakes_are_named_at_once():
    done = helm("template", CHART, WITHOUT_TLS, "--set=tls.enabled=true,worker.controller=job,worker.persistence.enabled=true,worker.podDisruptionBudget.maxUnavailable=10%",
                check=False)
    assert done.stderr.count("\n  - ") == 3, done.stderr


@pytest.mark.parametrize("kind", ["ClusterIP", "NodePort", "LoadBalancer"])
def test_plain_http_stays_in_the_cluster_and_an_unready_coordinator_is_reached(kind):
    services = [item["spec"] for item in render(flags=(f"--set=coordinator.service.type={kind}",))
                if item["kind"] == "Service" and "coordinator" in item["metadata"]["name"]]
    assert [spec.get("type", "ClusterIP") for spec in services for port in spec["ports"] if port["name"] == "http"] == ["ClusterIP"]
    assert all(spec["publishNotReadyAddresses"] for spec in services)


@pytest.mark.parametrize("version", HELMS)
def test_alerts_take_limits_and_the_address_of_their_runbooks(version):
    flags = tuple(f"--set=monitoring.prometheusRule.{one}" for one in ("runbookUrl=https://example.com/help", "limits.GossipGradStraggler=2.5"))
    alerts = {rule["alert"]: rule for item in render("monitoring", version=version, flags=flags) if item["kind"] == "PrometheusRule"
              for group in item["spec"]["groups"] for rule in group["rules"] if "alert" in rule}
    assert alerts["GossipGradStraggler"]["expr"].endswith(") > 2.5")
    for name, alert in alerts.items():
        assert alert["annotations"]["runbook_url"] == f"https://example.com/help#{name.lower()}"


def test_a_gpu_that_is_claimed_is_not_asked_of_the_device_plugin():
    worker = {"gpu": {"enabled": True, "count": 0}, "resources": {"claims": [{"name": "gpu"}]}, "schedulingGroup": {"podGroupName": "workers"},
              "resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "one-gpu"}]}
    objects = objects_of(render_with({"worker": worker}).stdout)
    assert problems(objects) == []
    assert "nvidia.com/gpu" not in daemon(objects, "worker")["resources"]["limits"]


def test_one_claim_for_data_and_checkpoints_is_one_volume():
    objects = objects_of(render_with({"worker": {"data": {"existingClaim": "shared"}, "checkpoints": {"existingClaim": "shared"}}}).stdout)
    volume, = (volume for _, pod in pod_templates(objects) for volume in pod["spec"].get("volumes", []) if "persistentVolumeClaim" in volume)
    assert volume["persistentVolumeClaim"] == {"claimName": "shared"}
    mounts = {mount["mountPath"]: mount.get("readOnly", False) for mount in daemon(objects, "worker")["volumeMounts"] if mount["name"] == volume["name"]}
    assert mounts == {"/var/lib/gossipgrad/data": True, "/var/lib/gossipgrad/checkpoints": False}


def test_backups_and_tests_run_where_the_coordinator_may():
    place = {"nodeSelector": {"pool": "training"}, "tolerations": [{"key": "dedicated", "operator": "Exists"}]}
    objects = objects_of(render_with({"coordinator": {**place, "backup": {"existingClaim": "backups"}}}).stdout)
    pods = [(item["kind"], pod["spec"]) for item, pod in pod_templates(objects) if pod["spec"]["containers"][0]["name"] == "ggctl"]
    assert {kind for kind, _ in pods} == {"CronJob", "Pod"}
    assert all(place.items() <= spec.items() for _, spec in pods)
