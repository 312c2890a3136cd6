# SPDX-License-Identifier: Apache-2.0
"""Runs the recipes of docs/bucket.md as printed on a real API server, and then the coordinator that they describe.

Every address that the coordinator would call is replaced by that of cloud.py. The NetworkPolicies are only read.
"""

import base64
import contextlib
import ipaddress
import os
import re
import shlex
import subprocess
import textwrap
from urllib.parse import urlsplit

import cloud
import pytest
from chart import BIN, HELMS, ROOT, TOOLS, profile_file, render
from control_plane import ControlPlane
from processes import PATIENCE

GUIDE = (ROOT / "docs/bucket.md").read_text()
NAMESPACE = "/namespaces/training"
COORDINATOR = "gossip-gossipgrad-coordinator"
AGENT = ("169.254.170.23", 80)
SERVER = "203.0.113.1"  # This stands for any address outside the cluster.
VARIABLES = {"BUCKET": cloud.BUCKET, "KEY_ID": cloud.KEY_ID, "SECRET": cloud.SECRET, "ROLE_ARN": cloud.ROLE_ARN}


def recipe(title):
    """Returns the commands below this heading."""
    section = GUIDE.split(f"\n### {title}\n")[1].split("\n#")[0]
    (block,) = re.findall(r"\n\n((?:    .*\n)+)", section)
    return textwrap.dedent(block).replace("\\\n", "").splitlines()


def allows(policy, address, port, is_cilium=False):
    """Says whether the policy lets its Pods connect. Cilium matches no ipBlock with a node, where the agent listens."""

    def has_address(peer):
        if "ipBlock" not in peer or (is_cilium and address == AGENT[0]):
            return False
        return ipaddress.ip_address(address) in ipaddress.ip_network(peer["ipBlock"]["cidr"])

    def has_port(entry):
        return entry.get("protocol", "TCP") == "TCP" and entry.get("port", port) == port

    return any(
        ("to" not in rule or any(map(has_address, rule["to"]))) and any(map(has_port, rule.get("ports", [{}])))
        for rule in policy["spec"].get("egress", [])
    )


@contextlib.contextmanager
def coordinator(flag, env, directory):
    directory.mkdir()
    command = [BIN / "gg-coordinator", "--listen=127.0.0.1:0", "--insecure", f"--store={directory}/store.db", flag]
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


class Cluster:
    """The release of the Kubernetes guide, and what EKS adds to its coordinator's Pod."""

    def __init__(self, plane, directory):
        self.plane = plane
        self.directory = directory
        self.associated = None  # The service account that has a role by Pod Identity.
        (directory / "bin").mkdir()
        (directory / "bin/helm").symlink_to(TOOLS / "bin" / HELMS[-1])
        (directory / "bin/kubectl").symlink_to(TOOLS / "bin/kubectl")
        (directory / "token").write_text(cloud.POD_TOKEN)
        self.run(f"helm install gossip helm/gossipgrad -n training --create-namespace -f {profile_file('runs')}")

    def run(self, command):
        if command.startswith("aws eks create-pod-identity-association "):
            words = shlex.split(command)[3:]
            options = dict(zip(words[::2], words[1::2], strict=True))
            self.associated = (options["--namespace"], options["--service-account"])
            return
        assert command.startswith(("helm ", "kubectl ")), command
        env = {"PATH": f"{self.directory}/bin:{os.environ['PATH']}", "HOME": str(self.directory)}
        env |= VARIABLES | {"KUBECONFIG": str(self.plane.kubeconfig)}
        subprocess.run(["bash", "-euc", command], cwd=ROOT, env=env, check=True, timeout=PATIENCE)

    def reset(self):
        self.associated = None
        self.plane.call("DELETE", f"/api/v1{NAMESPACE}/secrets/bucket")
        self.run("helm rollback gossip 1 -n training")

    def policies(self):
        found = self.plane.list(f"/apis/networking.k8s.io/v1{NAMESPACE}/networkpolicies")
        return {policy["metadata"]["name"].removeprefix("gossip-gossipgrad-"): policy for policy in found}

    def pod(self):
        return self.plane.call("GET", f"/apis/apps/v1{NAMESPACE}/statefulsets/{COORDINATOR}")["spec"]["template"][
            "spec"
        ]

    def environment(self, url):
        """Returns the coordinator's variables, with `url` for every server, and the real servers that they replace."""
        pod = self.pod()
        env = {}
        for source in pod["containers"][0].get("envFrom", []):
            secret = self.plane.call("GET", f"/api/v1{NAMESPACE}/secrets/{source['secretRef']['name']}")
            env |= {name: base64.b64decode(value).decode() for name, value in secret["data"].items()}
        servers = {"bucket": (SERVER, urlsplit(env.get("AWS_ENDPOINT_URL", "")).port or 443)}
        env |= {"AWS_ENDPOINT_URL": url, "AWS_ENDPOINT_URL_STS": f"{url}/sts"}

        account = self.plane.call("GET", f"/api/v1{NAMESPACE}/serviceaccounts/{pod['serviceAccountName']}")["metadata"]
        token = str(self.directory / "token")
        if self.associated == (account["namespace"], account["name"]):
            env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = f"{url}/v1/credentials"
            env["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = token
            servers["credentials"] = AGENT
        elif role := account["annotations"].get("eks.amazonaws.com/role-arn"):
            env |= {"AWS_ROLE_ARN": role, "AWS_WEB_IDENTITY_TOKEN_FILE": token}
            servers["credentials"] = (SERVER, 443)
        return env, servers

    def check_bucket(self, name, is_cilium=False):
        (flag,) = (flag for flag in self.pod()["containers"][0]["args"] if flag.startswith("--files-bucket="))
        with cloud.Cloud() as stand_in:
            env, servers = self.environment(stand_in.url)
            policies = self.policies()
            for server in servers.values():
                assert allows(policies["coordinator"], *server, is_cilium), f"{name}: {server} is blocked"
            for component in "worker", "run":
                assert allows(policies[component], *servers["bucket"], is_cilium), name
                assert not allows(policies[component], *AGENT), name
            with coordinator(flag, env, self.directory / name) as process:

                def has_tried_all_rights():
                    assert process.poll() is None, f"{name}: {process.stdout.read()}"
                    return stand_in.served == {"LIST", "GET", "PUT", "DELETE"}

                self.plane.wait_for(has_tried_all_rights, name)


@pytest.mark.control_plane
def test_each_recipe_gives_the_coordinator_a_key_and_opens_the_network(tmp_path):
    with ControlPlane(tmp_path) as plane:
        cluster = Cluster(plane, tmp_path)
        for title in "Plain keys", "GKE", "EKS with IRSA", "EKS with Pod Identity":
            cluster.reset()
            for command in recipe(title):
                cluster.run(command)
            cluster.check_bucket(title)

        assert not allows(cluster.policies()["coordinator"], *AGENT, is_cilium=True)
        cluster.run(f"{command} {re.search('`(--set .*credentialEgress.*)`', GUIDE)[1]}")
        cluster.check_bucket("Cilium", is_cilium=True)


@pytest.mark.parametrize(
    ("values", "reaches_agent", "reaches_bucket"),
    [
        ("coordinator.filesBucket=", False, False),
        ("coordinator.filesBucket=s3://b", True, True),
        ("coordinator.filesBucket=s3://b,networkPolicy.bucketEgress=null", True, False),
        ("coordinator.filesBucket=s3://b,networkPolicy.credentialEgress=null", False, True),
    ],
)
def test_the_coordinator_reaches_only_what_its_bucket_needs(values, reaches_agent, reaches_bucket):
    objects = render("runs", flags=(f"--set={values}",))
    policy = next(item for item in objects if item["kind"] == "NetworkPolicy")
    assert policy["metadata"]["name"].endswith("-coordinator")
    assert (allows(policy, *AGENT), allows(policy, SERVER, 443)) == (reaches_agent, reaches_bucket)
    assert allows(policy, "fd00:ec2::23", 80) == reaches_agent
    assert not allows(policy, SERVER, 80)
