# SPDX-License-Identifier: Apache-2.0
"""Both charts tell the worker which values come from Secrets, so that it masks them."""

import json

import pytest
from chart import CHART, HELMS, RUN_CHART, daemon, helm, objects_of, problems

FROM_SECRET = {"valueFrom": {"secretKeyRef": {"name": "db", "key": "url"}}}
ENV = {"DB": FROM_SECRET, "MODE": "fast", "LEVEL": {"valueFrom": {"configMapKeyRef": {"name": "a", "key": "b"}}}}
HUB = {"name": "hub", "optional": True}
SOURCES = [{"configMapRef": {"name": "settings"}}, {"secretRef": HUB, "prefix": "HF_"}]


@pytest.mark.parametrize("version", HELMS)
@pytest.mark.parametrize(
    ("chart", "values"),
    [
        (RUN_CHART, {"image": "train", "command": "python", "env": ENV, "envFrom": SOURCES}),
        (CHART, {"worker": {"extraEnv": ENV, "extraEnvFrom": SOURCES}, "tls": {"enabled": False}}),
    ],
)
def test_only_secrets_get_a_marked_copy(chart, values, version):
    objects = objects_of(helm("template", "a", chart, "--values=-", input=json.dumps(values), version=version).stdout)
    assert problems(objects) == []
    worker = daemon(objects, "worker")
    assert worker["envFrom"] == [*SOURCES, {"secretRef": HUB, "prefix": "GOSSIPGRAD_MASK_1_HF_"}]
    env = {item.pop("name"): item for item in worker["env"]}
    assert env["DB"] == FROM_SECRET
    assert {name: env[name] for name in env if "MASK" in name} == {"GOSSIPGRAD_MASK_DB": FROM_SECRET}
