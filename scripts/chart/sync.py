# SPDX-License-Identifier: Apache-2.0
"""See scripts/sync-chart, which runs this."""
import pathlib
import re
import subprocess
import sys

import yaml

from values_file import ValuesFile, one_property_a_line, table

CHART = pathlib.Path("helm/gossipgrad")
KUSTOMIZE = pathlib.Path("deploy/kustomize")
RUN_CHART = pathlib.Path("helm/gossipgrad-run")
RUN_HEADER = """\
# A run without Helm, for the cluster release `gossip`. In your copy, change the name, both images and the end of `args`.
# scripts/sync-chart renders this file from helm/gossipgrad-run.
"""
MADE = "# Made by scripts/sync-chart of what the chart renders; change that instead.\n"
# Kustomize cannot make certificates, so the base mounts Secrets that its user or cert-manager creates.
BASE = ["--set=tls.enabled=true", *(f"--set=tls.secrets.{role}=gossipgrad-{role}-tls" for role in ("coordinator", "worker", "submit"))]
# Objects of a component of deploy/kustomize are those that its values add to the base. Without the dashboards: kubectl makes a
# ConfigMap of the files themselves.
COMPONENTS = {
    "tls": ["--set=tls.certManager.enabled=true"],
    "monitoring": ["--set=monitoring.scrape.enabled=true,monitoring.prometheusRule.enabled=true"],
}


def readme(values):
    path = values.chart / "README.md"
    made = f"<!-- values: made by scripts/sync-chart -->\n{table(values)}\n<!-- end of values -->"
    return path, re.sub(r"<!-- values: .*<!-- end of values -->", lambda _: made, path.read_text(), flags=re.S)


def render(tools, flags):
    """The chart's objects by kind and name, without what belongs to a release of Helm."""
    text = subprocess.run([sorted((tools / "bin").glob("helm*"))[-1], "template", "gossipgrad", CHART, "--skip-tests", *BASE, *flags],
                          check=True, text=True, stdout=subprocess.PIPE).stdout
    objects = {}
    for item in filter(None, yaml.safe_load_all(text)):
        del item["metadata"]["namespace"]
        for label in ("helm.sh/chart", "app.kubernetes.io/managed-by"):
            del item["metadata"]["labels"][label]
        objects[item["kind"], item["metadata"]["name"]] = item
    return objects


def manifests(tools):
    base = render(tools, [])
    yield KUSTOMIZE / "base/gossipgrad.yaml", MADE + dump(base.values())
    for component, flags in COMPONENTS.items():
        added = [item for key, item in render(tools, flags).items() if key not in base]
        yield KUSTOMIZE / f"components/{component}/objects.yaml", MADE + dump(added)


def run_manifest(tools):
    """Returns the path and the text of the run chart's Job, for `kubectl apply` in any namespace."""
    flags = ["--set=image=registry.example.com/train:1", "--set=command={python,spirals.py}"]
    text = subprocess.check_output([sorted((tools / "bin").glob("helm*"))[-1], "template", "my-run", RUN_CHART, *flags], text=True)
    text = re.sub(r"^(---|# Source: .*|  namespace: .*| +app.kubernetes.io/instance: .*)\n", "", text, flags=re.M)
    return pathlib.Path("examples/kubernetes/run.yaml"), RUN_HEADER + text.strip() + "\n"


class Dumper(yaml.SafeDumper):
    """Texts of several lines stay readable."""


def text_of(dumper, value):
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style="|" if "\n" in value else None)


Dumper.add_representer(str, text_of)


def dump(objects):
    return yaml.dump_all(objects, Dumper=Dumper, sort_keys=False, width=140, explicit_start=True)


def write(files, check):
    """The names of those that differ; they are written unless `check`."""
    differ = []
    for path, text in files:
        if not path.exists() or path.read_text() != text:
            differ.append(str(path))
            if not check:
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text)
    return differ


def main(tools, *flags):
    check = "--check" in flags
    differ = []
    for chart in (CHART, RUN_CHART):
        values = ValuesFile(chart / "values.yaml")
        differ += write([(chart / "values.schema.json", one_property_a_line(values.schema()) + "\n"), readme(values)], check)
    differ += write([run_manifest(pathlib.Path(tools))], check)
    differ += write(manifests(pathlib.Path(tools)), check)
    for path in differ:
        print(f"{path}: {'differs from what it is made of: run scripts/sync-chart' if check else 'brought up to date'}")
    return 1 if check and differ else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
