# SPDX-License-Identifier: Apache-2.0
"""What objects say of each other, and of the daemons, is true: Kubernetes does not check that."""
import pathlib
import re

import pytest
import yaml

from chart import CHART, PROFILES, daemon, flags_of, name_of, pod_templates, profile_file, render, run_job

pytestmark = pytest.mark.parametrize("profile", PROFILES)


def selects(selector, labels):
    return selector.items() <= labels.items()


def selectors_of(item):
    """(selector, whether Services are meant) of all that the object selects."""
    spec = item.get("spec", {})
    if item["kind"] == "Service":
        yield spec["selector"], False
    elif item["kind"] in ("PodDisruptionBudget", "StatefulSet", "PodMonitor", "ServiceMonitor"):
        yield spec["selector"]["matchLabels"], item["kind"] == "ServiceMonitor"
    elif item["kind"] == "NetworkPolicy":
        yield spec["podSelector"]["matchLabels"], False
        for rule in [*spec.get("ingress", []), *spec.get("egress", [])]:
            for peer in [*rule.get("from", []), *rule.get("to", [])]:
                if "podSelector" in peer:
                    yield peer["podSelector"]["matchLabels"], False


def test_selectors_select(profile):
    objects = render(profile)
    pods = [pod["metadata"]["labels"] for _, pod in pod_templates([*objects, run_job()])]
    services = [item["metadata"]["labels"] for item in objects if item["kind"] == "Service"]
    for item in objects:
        for selector, of_services in selectors_of(item):
            assert any(selects(selector, labels) for labels in (services if of_services else pods)), f"{name_of(item)} selects nothing"
        if item["kind"] == "StatefulSet":
            assert selects(item["spec"]["selector"]["matchLabels"], item["spec"]["template"]["metadata"]["labels"]), name_of(item)


def names_used(pod):
    """(kind, name) of each object that a Pod refers to."""
    spec = pod["spec"]
    if "serviceAccountName" in spec:
        yield "ServiceAccount", spec["serviceAccountName"]
    for volume in spec.get("volumes", []):
        if "secret" in volume:
            yield "Secret", volume["secret"]["secretName"]
        if "configMap" in volume:
            yield "ConfigMap", volume["configMap"]["name"]
        if "persistentVolumeClaim" in volume:
            yield "PersistentVolumeClaim", volume["persistentVolumeClaim"]["claimName"]


def test_names_lead_to_objects_or_to_those_that_the_values_name(profile):
    objects = render(profile)
    there = {(item["kind"], item["metadata"]["name"]) for item in objects}
    there |= {("Secret", item["spec"]["secretName"]) for item in objects if item["kind"] == "Certificate"}
    assert len({name_of(item) for item in objects}) == len(objects), "two objects have the same name"
    given = set(re.findall(r"[\w.-]+", profile_file(profile).read_text()))
    for item, pod in pod_templates(objects):
        assert [used for used in names_used(pod) if used not in there and used[1] not in given] == [], name_of(item)
        if item["kind"] == "StatefulSet":
            assert ("Service", item["spec"]["serviceName"]) in there
    for item in objects:
        assert len(item["metadata"]["name"]) <= 63
        if item["kind"] == "Issuer" and "ca" in item["spec"]:
            assert ("Secret", item["spec"]["ca"]["secretName"]) in there


def test_volumes_that_are_mounted_exist(profile):
    for item, pod in pod_templates(render(profile)):
        volumes = {volume["name"] for volume in pod["spec"].get("volumes", [])}
        volumes |= {claim["metadata"]["name"] for claim in item["spec"].get("volumeClaimTemplates", [])}
        mounted = {mount["name"] for container in pod["spec"]["containers"] for mount in container.get("volumeMounts", [])}
        assert mounted == volumes, name_of(item)


def test_ports_exist_by_their_names(profile):
    objects = render(profile)
    for item, pod in pod_templates(objects):
        for container in pod["spec"]["containers"]:
            ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
            for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
                assert probe not in container or container[probe]["httpGet"]["port"] in ports, name_of(item)
            for service in objects:
                if service["kind"] == "Service" and selects(service["spec"]["selector"], pod["metadata"]["labels"]):
                    for port in service["spec"]["ports"]:
                        assert ports[port["targetPort"]] == port["port"], name_of(service)
            # The port that the daemon is told to listen on is the one that the container names.
            listens = {int(arg.rsplit(":", 1)[1]) for arg in container["args"] if re.match(r"--(http-)?listen=", arg)}
            assert listens == set(ports.values()), name_of(item)


def test_every_port_is_open_to_somebody(profile):
    objects = render(profile)
    policies = [item["spec"] for item in objects if item["kind"] == "NetworkPolicy"]
    for item, pod in pod_templates(objects):
        ruling = [spec for spec in policies if selects(spec["podSelector"]["matchLabels"], pod["metadata"]["labels"])]
        there = {port["containerPort"] for container in pod["spec"]["containers"] for port in container.get("ports", [])}
        ports = [port for spec in ruling for rule in spec["ingress"] for port in rule["ports"]]
        opened = {port["port"] for port in ports if "port" in port} | (there if {"protocol": "TCP"} in ports else set())
        assert not ruling or opened == there, name_of(item)


@pytest.mark.parametrize("component", ["coordinator", "worker"])
def test_the_daemon_has_every_flag(profile, component):
    container = daemon(render(profile), component)
    flags = [arg.split("=")[0] for arg in container["args"]]
    assert set(flags) - flags_of(container["command"][0]) == set()
    assert sorted(set(flags) - {"--topology"}) == sorted(flag for flag in flags if flag != "--topology"), "a flag is there twice"
    variables = set(re.findall(r"\$\((\w+)\)", " ".join(container["args"])))
    assert variables <= {env["name"] for env in container.get("env", [])}


def test_images_are_local_or_from_the_registry_that_the_values_name(profile):
    values = yaml.safe_load(profile_file(profile).read_text())
    registry = values.get("global", {}).get("imageRegistry", "localhost")
    name = f"{registry}/gossipgrad/gossipgrad:{yaml.safe_load((CHART / 'Chart.yaml').read_text())['appVersion']}"
    used = {container["image"] for _, pod in pod_templates(render(profile)) for container in pod["spec"]["containers"]}
    assert used <= {name, f"{name}-cuda", values.get("worker", {}).get("image")}


def test_the_cache_is_writable_and_jobs_reach_neither_it_nor_the_keys(profile):
    worker = daemon(render(profile), "worker")
    flags = dict(arg.split("=", 1) for arg in worker["args"] if "=" in arg)
    cache = pathlib.PurePath(flags["--cache-dir"])
    assert any(cache.is_relative_to(mount["mountPath"]) and not mount.get("readOnly") for mount in worker["volumeMounts"])
    for private in (cache, pathlib.PurePath(flags.get("--tls", "/"))):
        assert not private.is_relative_to(flags["--job-files"])


def test_with_ipv6_the_daemons_listen_on_that_family(profile):
    objects = render(profile, flags=("--set=ipv6=true",))
    listens = [word for component in ("coordinator", "worker") for word in daemon(objects, component)["args"] if "listen=" in word]
    assert len(listens) == 4
    assert all(re.fullmatch(r"--(http-)?listen=\[::\]:\d+", word) for word in listens)
