# SPDX-License-Identifier: Apache-2.0
"""Kubernetes without containers: its real API server, controllers and scheduler as processes on loopback, and one node whose kubelet is here.

This kubelet starts the programs of each Pod as processes. A Pod's address 10.9.K.N, which Kubernetes sees, is 127.9.K.N on this machine;
no two kubelets that run at one time have the same K.
"""
import base64
import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

from chart import BIN, TOOLS
from processes import PATIENCE, arguments, free_ports, says_yes

NODE = "node-1"
TOKEN = "of-this-test-alone"
MERGE = "application/merge-patch+json"


def here(address):
    return address.replace("10.9.", "127.9.", 1)


def claim_network():
    """The first three numbers of addresses, and a socket: nobody else gets them while it is open."""
    for number in range(1, 255):
        with contextlib.suppress(OSError):
            return f"10.9.{number}", socket.create_server((f"127.9.{number}.254", 7070))
    raise AssertionError("port 7070 is taken in all of 127.9.0.0/16: does a coordinator listen on 0.0.0.0?")


class ApiError(Exception):
    """The API server has refused a call, or not answered."""


class ControlPlane:
    """All programs, until the `with` ends. `kubeconfig` is a file for helm and kubectl."""

    api_flags = ("--bind-address=127.0.0.1",)
    controllers = "*,-node-lifecycle-controller"

    def __init__(self, folder):
        self.folder, self.processes = folder, []
        self.kubeconfig = folder / "kubeconfig"
        self.tls = ssl._create_unverified_context()  # its certificate is made by itself, on loopback

    def start(self, program, *flags):
        """`program` is the name of a chart tool, or an absolute path."""
        with open(self.folder / f"{os.path.basename(program)}.log", "w") as log:
            self.processes.append(subprocess.Popen([TOOLS / "bin" / program, *map(str, flags)], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def __enter__(self):
        etcd, peers, port = free_ports(3)
        self.url = f"https://127.0.0.1:{port}"
        key = self.folder / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        (self.folder / "tokens.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "here",
            "clusters": [{"name": "here", "cluster": {"server": self.url, "insecure-skip-tls-verify": True}}],
            "users": [{"name": "admin", "user": {"token": TOKEN}}],
            "contexts": [{"name": "here", "context": {"cluster": "here", "user": "admin"}}]}))
        try:
            self.start("etcd", "--data-dir=etcd", f"--listen-client-urls=http://127.0.0.1:{etcd}", f"--advertise-client-urls=http://127.0.0.1:{etcd}",
                       f"--listen-peer-urls=http://127.0.0.1:{peers}", "--unsafe-no-fsync")
            self.start("kube-apiserver", f"--etcd-servers=http://127.0.0.1:{etcd}", *self.api_flags, f"--secure-port={port}", "--cert-dir=certificates",
                       f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}", "--service-account-issuer=https://kubernetes.default.svc",
                       "--token-auth-file=tokens.csv", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.8.0.0/24", "--endpoint-reconciler-type=none",
                       "--advertise-address=10.9.0.1")  # or it needs a default route
            self.wait_for(self.ready, "the API server")
            self.start("kube-controller-manager", f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0",
                       f"--service-account-private-key-file={key}", f"--controllers={self.controllers}")
            self.start("kube-scheduler", f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def ready(self):
        with contextlib.suppress(ApiError):
            return self.call("GET", "/readyz") == "ok"
        return False

    def wait_for(self, condition, what):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            for process in self.processes:
                assert process.poll() is None, f"{process.args[0]} has exited; logs are in {self.folder}"
            assert time.monotonic() < deadline, f"waited in vain for {what}; logs are in {self.folder}"
            time.sleep(0.5)

    def call(self, method, path, body=None, kind="application/json"):
        """The answer, read where it is JSON; None: there is no such object."""
        request = urllib.request.Request(self.url + path, method=method, data=None if body is None else json.dumps(body).encode(),
                                         headers={"Authorization": f"Bearer {TOKEN}", "Content-Type": kind})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls))
        try:
            with opener.open(request, timeout=PATIENCE) as answer:
                text = answer.read().decode()
        except urllib.error.HTTPError as error:
            if error.code == 404:
                return None
            raise ApiError(f"{method} {path}: {error.code} {error.read().decode()[:500]}") from error
        except (OSError, http.client.HTTPException) as error:
            raise ApiError(f"{method} {path}: {error!r}") from error
        return json.loads(text) if text.startswith("{") else text

    def list(self, path):
        return self.call("GET", path)["items"]

    def fetch_secret(self, namespace, name, directory):
        """Writes each of the Secret's keys as a file into the directory, and returns that."""
        directory.mkdir(parents=True, exist_ok=True)
        for file, text in self.call("GET", f"/api/v1/namespaces/{namespace}/secrets/{name}")["data"].items():
            (directory / file).write_bytes(base64.b64decode(text))
        return directory


class RunningPod:
    """The processes of one Pod."""

    def __init__(self, plane, pod, address, folder):
        self.plane, self.pod, self.address, self.folder = plane, pod, address, folder
        self.name, self.namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        self.process, self.ending, self.restarts = None, None, 0
        self.container = pod["spec"]["containers"][0]
        self.reported = None  # The last status that the API server has taken.

    def volumes(self):
        """By the path at which the container sees it: where it is here."""
        by_name = {volume["name"]: volume for volume in self.pod["spec"].get("volumes", [])}
        places = {}
        for mount in self.container.get("volumeMounts", []):
            volume = by_name[mount["name"]]
            claim = volume.get("persistentVolumeClaim", {}).get("claimName")
            place = self.folder / "claims" / claim if claim else self.folder / self.pod["metadata"]["uid"] / mount["name"]
            place.mkdir(parents=True, exist_ok=True)
            if "configMap" in volume:
                path = f"/api/v1/namespaces/{self.namespace}/configmaps/{volume['configMap']['name']}"
                for name, text in self.plane.call("GET", path)["data"].items():
                    (place / name).write_text(text)
            if "secret" in volume:
                self.plane.fetch_secret(self.namespace, volume["secret"]["secretName"], place)
            places[mount["mountPath"]] = str(place)
        return places

    def services(self):
        """The address of a ready Pod behind each service, by the service's name."""
        found = {}
        for part in self.plane.list(f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices"):
            ready = [end["addresses"][0] for end in part["endpoints"] or [] if end["conditions"].get("ready")]
            if ready:
                found[part["metadata"]["labels"]["kubernetes.io/service-name"]] = here(ready[0])
        return found

    def start(self):
        services = self.services()
        # As a name that cannot be resolved yet: the kubelet tries again.
        server = next((a.split("=")[1].split(":")[0] for a in self.container["args"] if a.startswith(("--coordinator=", "--server="))), None)
        if server is not None and server not in services:
            return
        addresses = {"0.0.0.0": here(self.address)}
        if server is not None:
            addresses |= {f"={server}:": f"={services[server]}:"}
        variables = {"POD_NAME": self.name, "POD_IP": here(self.address), "NODE_NAME": NODE}
        command = [BIN / self.container["command"][0], *arguments(self.container, {**self.volumes(), **addresses}, variables)]
        with open(self.folder / f"{self.name}.log", "a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={"PATH": os.environ["PATH"]})

    def status(self):
        """What the kubelet reports, and whether the Pod is over."""
        code = None if self.process is None else self.process.poll()
        always = self.pod["spec"]["restartPolicy"] == "Always"
        if code is not None and always:
            self.restarts += 1
            self.process = None
        over = code is not None and not always
        runs = self.process is not None and not over
        ready = runs and ("readinessProbe" not in self.container or says_yes(self.container, "readinessProbe", here(self.address)))
        state = ({"terminated": {"exitCode": code, "reason": "Completed" if code == 0 else "Error"}} if over
                 else {"running": {}} if runs else {"waiting": {"reason": "ContainerCreating"}})
        phase = "Pending" if not runs and not over else "Running" if runs else "Succeeded" if code == 0 else "Failed"
        condition = str(bool(ready))
        return {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "hostIP": "10.9.0.1",
                "conditions": [{"type": kind, "status": condition} for kind in ("Ready", "ContainersReady")]
                              + [{"type": kind, "status": "True"} for kind in ("PodScheduled", "Initialized")],
                "containerStatuses": [{"name": self.container["name"], "image": self.container["image"], "imageID": "", "ready": bool(ready),
                                       "restartCount": self.restarts, "started": runs, "state": state}]}, over

    def stop(self):
        """Asks it to end, and kills it when its time is over, in a thread: others are to be looked after."""
        def end():
            if self.process is not None and self.process.poll() is None:
                self.process.send_signal(signal.SIGTERM)
                try:
                    self.process.wait(self.pod["spec"]["terminationGracePeriodSeconds"])
                except subprocess.TimeoutExpired:
                    self.process.kill()
                    self.process.wait()
        self.ending = threading.Thread(target=end)
        self.ending.start()

    def forget(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        if self.ending is not None:
            self.ending.join()


class Kubelet:
    """Looks after the Pods of the node until the `with` ends."""

    def __init__(self, plane, folder, volumes=2):
        self.plane, self.folder = plane, folder
        self.volumes = volumes
        self.pods, self.addresses = {}, {}
        self.over = threading.Event()
        self.failure = None

    def __enter__(self):
        for number in range(self.volumes):
            self.plane.call("POST", "/api/v1/persistentvolumes", {
                "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"claim-{number}"},
                "spec": {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/nowhere"}}})
        self.plane.call("POST", "/api/v1/nodes", {"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE, "labels": {"kubernetes.io/hostname": NODE}}})
        self.plane.call("PATCH", f"/api/v1/nodes/{NODE}", {"spec": {"taints": None}}, MERGE)
        room = {"cpu": "64", "memory": "256Gi", "pods": "100", "ephemeral-storage": "1Ti"}
        self.plane.call("PATCH", f"/api/v1/nodes/{NODE}/status", {"status": {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}}, MERGE)
        self.network, self.claim = claim_network()
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join()
        for pod in self.pods.values():
            pod.forget()
        self.claim.close()
        assert self.failure is None, self.failure

    def serve(self):
        while self.failure is None and not self.over.wait(0.2):
            try:
                self.look()
            except ApiError as error:
                print(f"the kubelet tries again: {error}")
            except Exception as error:  # told when the `with` ends
                self.failure = repr(error)

    def look(self):
        there = {pod["metadata"]["uid"]: pod for pod in self.plane.list(f"/api/v1/pods?fieldSelector=spec.nodeName={NODE}")}
        for uid in set(self.pods) - set(there):
            self.pods.pop(uid).forget()
        for uid, pod in there.items():
            if uid not in self.pods:
                name = pod["metadata"]["name"]
                address = self.addresses.setdefault(name, f"{self.network}.{len(self.addresses) + 1}")
                self.pods[uid] = RunningPod(self.plane, pod, address, self.folder)
            self.look_after(self.pods[uid], pod)

    @staticmethod
    def look_after(running, pod):
        path = f"/api/v1/namespaces/{running.namespace}/pods/{running.name}"
        if "deletionTimestamp" in pod["metadata"]:
            if running.ending is None:
                running.stop()
            elif not running.ending.is_alive():
                running.plane.call("DELETE", path, {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}})
            return
        if pod["status"]["phase"] in ("Succeeded", "Failed"):
            return
        if running.process is None:
            running.start()
        status, _ = running.status()
        if status != running.reported:
            running.plane.call("PATCH", f"{path}/status", {"status": status}, MERGE)
            running.reported = status


@contextlib.contextmanager
def cluster(folder, volumes=2):
    """Control plane and node, ready for `helm install`."""
    (folder / "node").mkdir()
    with ControlPlane(folder) as plane, Kubelet(plane, folder / "node", volumes):
        yield plane
    shutil.rmtree(folder / "etcd", ignore_errors=True)
