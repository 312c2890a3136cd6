# SPDX-License-Identifier: Apache-2.0
"""The chart as the tests see it: rendered by a real Helm, its objects checked against the schemas of Kubernetes."""
import functools
import json
import os
import pathlib
import re
import shlex
import subprocess

import jsonschema
import kubernetes_validate
import kubernetes_validate.utils
import yaml

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
CHART = ROOT / "helm/gossipgrad"
RUN_CHART = ROOT / "helm/gossipgrad-run"
TOOLS = pathlib.Path(os.environ["GG_CHART_TOOLS"])
BIN = pathlib.Path(os.environ.get("GG_BIN_DIR", ROOT / "build/release/bin"))
HELMS = sorted(path.name for path in (TOOLS / "bin").glob("helm*"))
PROFILES = sorted(path.name.removesuffix("-values.yaml") for path in (CHART / "ci").glob("*-values.yaml"))
WITHOUT_TLS = f"--values={ROOT}/tests/chart/without-tls.yaml"
KUBERNETES = ["1.29.0", "1.33.0", "1.37.0"]  # the oldest that Chart.yaml allows, one between, the newest that there is a schema of
CRDS = yaml.safe_load((pathlib.Path(__file__).parent / "crds.yaml").read_text())

# It reads megabytes of JSON for each object otherwise.
kubernetes_validate.utils.schema_contents = functools.cache(kubernetes_validate.utils.schema_contents)


def profile_file(profile):
    return CHART / "ci" / f"{profile}-values.yaml"


def helm(*arguments, version=HELMS[-1], check=True, **more):
    return subprocess.run([TOOLS / "bin" / version, *map(str, arguments)], check=check, text=True, capture_output=True, **more)


def security_level(profile):
    """Pod Security, as the profile names it."""
    return re.search(r"^# Pod Security: (\w+)$", profile_file(profile).read_text(), flags=re.M)[1]


@functools.cache
def text_of(profile=None, version=HELMS[-1], kubernetes=KUBERNETES[-1], flags=()):
    """What `helm template` prints for the release "train", which has TLS only if the profile or a flag asks for it."""
    values = [f"--values={profile_file(profile)}"] if profile else []
    done = helm("template", "train", CHART, "--namespace=research", f"--kube-version={kubernetes}", WITHOUT_TLS, *values, *flags, version=version, check=False)
    assert done.returncode == 0, f"profile {profile}: {done.stderr}"
    return done.stdout


class StrictLoader(yaml.CSafeLoader):
    """Refuses a key that is there twice, of which others take the last one."""

    def construct_mapping(self, node, deep=False):
        keys = [key.value for key, _ in node.value]
        assert len(set(keys)) == len(keys), f"a key is there twice: {keys} {node.start_mark}"
        return super().construct_mapping(node, deep)


def objects_of(text):
    return [item for item in yaml.load_all(text, StrictLoader) if item]


def render(profile=None, **more):
    return objects_of(text_of(profile, **more))


@functools.cache
def run_job():
    """Returns the Job of a run that uses the release "train"."""
    return objects_of(helm("template", "trial", RUN_CHART, "--set=cluster=train,image=train,command=python").stdout)[0]


def name_of(item):
    return f"{item['kind']}/{item['metadata']['name']}"


def pod_templates(objects):
    """(object, Pod template) of everything that makes Pods."""
    for item in objects:
        if item["kind"] == "Pod":
            yield item, item
        elif item["kind"] == "JobSet":
            for job in item["spec"]["replicatedJobs"]:
                yield item, job["template"]["spec"]["template"]
        elif item["kind"] == "CronJob":
            yield item, item["spec"]["jobTemplate"]["spec"]["template"]
        elif "template" in item.get("spec", {}):
            yield item, item["spec"]["template"]


def daemon(objects, component):
    """The container of coordinator or worker."""
    return next(c for _, pod in pod_templates(objects) for c in pod["spec"]["containers"] if c["name"] == component)


@functools.cache
def _problem(text, kubernetes):
    item = json.loads(text)
    crd = CRDS.get(f"{item['apiVersion']}/{item['kind']}")
    try:
        if crd:
            jsonschema.validate(item["spec"], crd)
        else:
            kubernetes_validate.validate(item, kubernetes, strict=True)
    except jsonschema.ValidationError as error:
        return f"{name_of(item)}: {'.'.join(map(str, error.absolute_path))}: {error.message[:300]}"
    except kubernetes_validate.SchemaNotFoundError as error:
        return f"{name_of(item)}: {error.message}"
    return None


def problems(objects, kubernetes=KUBERNETES[-1]):
    """What Kubernetes of that version, or the operator that the object is for, would refuse."""
    jobs = [{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": job["name"]}, "spec": job["template"]["spec"]}
            for item in objects if item["kind"] == "JobSet" for job in item["spec"]["replicatedJobs"]]
    found = [_problem(json.dumps(item), kubernetes) for item in [*objects, *jobs]]
    return [problem for problem in found if problem] + repeated(objects)


def repeated(objects):
    """Entries of lists that Kubernetes takes for maps: a second one of the same name replaces the first, or is refused."""
    found = []
    for item, pod in pod_templates(objects):
        lists = [("volumes", "name", pod["spec"].get("volumes", []))]
        for container in [*pod["spec"].get("initContainers", []), *pod["spec"]["containers"]]:
            lists += [("env", "name", container.get("env", [])), ("ports", "containerPort", container.get("ports", [])),
                      ("volumeMounts", "mountPath", container.get("volumeMounts", []))]
        for what, key, entries in lists:
            keys = [entry[key] for entry in entries]
            found += [f"{name_of(item)}: {what} has {key} {k} twice" for k in sorted({k for k in keys if keys.count(k) > 1})]
    return found


def commands_of(document):
    """Indented lines of a page, with those that they go on in."""
    text = (ROOT / document).read_text().replace("\\\n", " ")
    return [shlex.split(line, comments=True) for line in text.splitlines() if line.startswith("    ") and not line.strip().startswith(("for ", "done"))]


def flags_of(program):
    """Those that the daemon's --help lists."""
    text = subprocess.run([BIN / program, "--help"], check=True, text=True, capture_output=True).stdout
    return set(re.findall(r"^ +(?:-\w,)?(--[a-z][a-z-]*)", text, flags=re.M))
