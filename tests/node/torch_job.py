# SPDX-License-Identifier: Apache-2.0
"""Starts a launcher such as torchrun on two Pods, with the variables that Kubeflow Trainer's torch runtime sets."""

import json

from runs import IMAGE, JOB_NAME, RECORDS_MOUNT, RECORDS_VOLUME, Run, spread


def start_torch_job(run: Run, command: list[str], backoff_limit: int = 0, **variables: str) -> None:
    name = run.name
    variables |= {
        "PET_NNODES": "2",
        "PET_NPROC_PER_NODE": "1",
        "PET_MASTER_ADDR": f"{name}-0.{name}",
        "PET_MASTER_PORT": "29500",
    }
    index = {"fieldRef": {"fieldPath": "metadata.annotations['batch.kubernetes.io/job-completion-index']"}}
    env = [{"name": key, "value": value} for key, value in variables.items()]
    container = {
        "name": "node",
        "image": IMAGE,
        "command": command,
        "env": [*env, {"name": "PET_NODE_RANK", "valueFrom": index}],
        "resources": {"requests": {"cpu": "100m"}},
        "volumeMounts": [RECORDS_MOUNT],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    pod = {
        "restartPolicy": "Never",
        "subdomain": name,
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "topologySpreadConstraints": spread(name),
        "containers": [container],
        "volumes": [RECORDS_VOLUME],
    }
    job = {
        "completionMode": "Indexed",
        "completions": 2,
        "parallelism": 2,
        "backoffLimitPerIndex": backoff_limit,
        "template": {"spec": pod},
    }
    service = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {JOB_NAME: name}}
    run.user.shared_claim("records")
    for version, kind, spec in (("v1", "Service", service), ("batch/v1", "Job", job)):
        item = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
        run.user.run("kubectl apply -n training -f -", json.dumps(item))
