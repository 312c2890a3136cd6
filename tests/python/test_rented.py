# SPDX-License-Identifier: Apache-2.0
"""docs/rented-machines.md, by its own commands. GG_UPDATE_GOLDENS=1 records their output in the page."""

import json
import os
import re
import runpy
import shutil
import subprocess
import sys
import textwrap
import time
from pathlib import Path

import pytest
import safetensors.torch
import torch
from rented import GUIDE, OBSTACLE, ROOT, Cloud, from_guide, until

ENGINE_JOB = (
    "ggctl init --data synthetic --out job.yaml && ggctl submit -f job.yaml --name tiny --set train.max_steps=20"
)


@pytest.fixture
def cloud(tmp_path):
    if OBSTACLE:
        pytest.skip(OBSTACLE)
    with Cloud(tmp_path) as machines:
        yield machines
        for machine in machines.machines:  # pytest shows this only after a failure
            if machine.log.exists():
                print(f"{machine.name}:", *machine.log.read_text().splitlines()[-12:], sep="\n  ")


def accuracy(laptop):
    spirals = runpy.run_path(f"{ROOT}/examples/pytorch/spirals.py")
    model = spirals["make_model"]()
    model.load_state_dict(safetensors.torch.load_file(laptop.home / "model.safetensors"))
    return spirals["accuracy"](model)


def checkpoints_in(machines, message):
    text = "".join(machine.log.read_text() for machine in machines)
    return [int(number) for number in re.findall(rf"{message} .*checkpoint-(\d+)", text)]


def await_step_on(cloud, job, host):
    def trains():
        return any(worker["host"] == host and worker["step"] > 0 for worker in cloud.status(job)["workers"])

    until(trains, f"a step on {host}")


def resumed_from(cloud, job):
    # Resized: the checkpoint is from the time between a worker's loss and its replacement.
    (event,) = until(lambda: cloud.events(job, "Resumed", "Resized"), "the resume")
    return int(re.search(r"checkpoint-(\d+)", event)[1])


def record(outputs):
    page = GUIDE.read_text()
    for part, output in outputs.items():
        shown = textwrap.indent(re.sub(r"ggjoin1\S+", "TOKEN", output), "    ")
        page = re.sub(rf"(\$ {re.escape(from_guide(part))}\n)(    .*\n)*", rf"\g<1>{shown}", page)
    GUIDE.write_text(page)


@pytest.mark.early
def test_the_guide(cloud):
    cloud.open()
    laptop, token = cloud.laptop, cloud.join.split()[-1]
    assert cloud.join == from_guide("--join").replace("TOKEN", token)
    boxes = [cloud.add_worker("box1"), cloud.add_worker("box2")]
    outputs = {
        "--state-dir": "".join(cloud.server.log.read_text().splitlines(keepends=True)[:2]),
        "ggctl login": cloud.login,
        "--join": re.sub(" pid=.*", " ...", boxes[0].log.read_text()),
    }
    assert token not in laptop.run(f"cat /proc/{boxes[0].worker.pid}/cmdline")

    submit = laptop.start(from_guide("project --wait"))
    until(lambda: checkpoints_in(boxes, "uploaded"), "the first upload")
    for old, name in zip(boxes[:2], ("box3", "box4"), strict=True):
        old.power_off()
        boxes.append(cloud.add_worker(name))
        await_step_on(cloud, "spirals", name)
    until(lambda: checkpoints_in(boxes[2:], "uploaded"), "an upload of the new rank 0")
    for box in boxes[2:]:
        box.worker.kill()
    for box in boxes[2:]:
        box.kill()
    written = max(checkpoints_in(boxes, "checkpoint written"))
    boxes += [cloud.add_worker("box5"), cloud.add_worker("box6")]
    assert resumed_from(cloud, "spirals") >= written - 1  # the last may have been on its way
    assert submit.wait(300) == 0
    outputs["project --wait"] = laptop.log.read_text()
    for reason in ("WorkersDiffer", "WorkerUnreachable", "UploadFailed"):
        assert not cloud.events("spirals", reason)

    outputs["--ddp"] = laptop.run(from_guide("--ddp"))
    for box in boxes[4:]:
        box.power_off()
    for part in ("pull spirals", "pull plain-ddp"):
        outputs[part] = laptop.run(from_guide(part))
    assert accuracy(laptop) > 0.9
    torch.testing.assert_close(torch.load(laptop.home / "ddp.pt")["weight"], torch.ones(1, 8), atol=0.01, rtol=0)
    assert "exists" in laptop.run(from_guide("pull spirals"), check=False)
    laptop.run("ggctl checkpoint export spirals --out last.safetensors")
    assert safetensors.torch.load_file(laptop.home / "last.safetensors")["0.weight"].shape == (64, 2)
    assert not any("ggjoin1" in machine.log.read_text() for machine in cloud.machines)
    if os.environ.get("GG_UPDATE_GOLDENS"):
        record(outputs)


@pytest.mark.long
def test_a_job_resumes_on_fewer_machines_than_it_has_lost(cloud):
    cloud.open()
    boxes = [cloud.add_worker("box1"), cloud.add_worker("box2")]
    submit = cloud.laptop.start(from_guide("project --wait"))
    until(lambda: checkpoints_in(boxes, "uploaded"), "the first upload")
    for box in boxes:
        box.power_off()
    cloud.add_worker("box3")
    assert resumed_from(cloud, "spirals") > 0
    assert submit.wait(400) == 0
    assert "finished on 1 worker" in cloud.laptop.log.read_text()
    cloud.laptop.run(from_guide("pull spirals"))
    assert accuracy(cloud.laptop) > 0.9


def test_a_job_takes_the_workers_that_can_be_reached(cloud):
    cloud.open()
    drop = "nft 'table ip f {{ chain c {{ type filter hook input priority 0; tcp dport 7100 {} drop; }}; }}'"
    moving = cloud.add_worker("moving")
    cloud.add_worker("hidden", nat={})
    cloud.add_worker("closed", set_up=drop.format(""))
    cloud.add_worker("tunnel", set_up=drop.format("meta length > 1420"))
    cloud.add_worker("forwarded", nat={7100: 7100})
    cloud.add_worker("mapped", "--advertise-host {public}:41022", nat={41022: 7100})
    moving.run(f"ip address del {moving.address}/24 dev eth0 && ip address add 203.0.113.99/24 dev eth0")
    until(lambda: "203.0.113.99:7100" in cloud.laptop.run("ggctl get workers -o wide"), "the new address")

    cloud.laptop.run(f"{ENGINE_JOB} --workers 3 --wait --timeout 2m")
    assert {worker["host"] for worker in cloud.status("tiny")["workers"]} == {"moving", "forwarded", "mapped"}
    for told in ("\n".join(cloud.events("tiny", "WorkerUnreachable")), cloud.laptop.run("ggctl doctor", check=False)):
        for name, cause in (("hidden", "behind NAT"), ("closed", "no answer"), ("tunnel", "smaller MTU")):
            assert re.search(rf"cannot reach {name}-\w+ at \S+ [^;]*{cause}", " ".join(told.split())), told


def test_a_token_expires_but_its_machine_stays(cloud):
    cloud.open()
    early, late = cloud.rent("early"), cloud.rent("late")
    token = cloud.laptop.run("ggctl join-command --valid 30s --token-only").strip()
    expired_at = time.monotonic() + 31
    worker = early.start(f"GOSSIPGRAD_JOIN={token} gg-worker")
    early.await_log("registered")
    worker.terminate()
    time.sleep(max(0, expired_at - time.monotonic()))
    assert "expired" in late.run(f"gg-worker --join {token}", check=False)
    assert "incomplete" in late.run(f"gg-worker --join {token[:-20]}", check=False)
    for mistake in ("gg-worker", "gg-worker --join-file", "ggctl", "ggctl login", "ggctl login x"):
        assert token[-40:] not in late.run(f"{mistake} {token}", check=False)
    (early.home / "token").write_text("\r\n".join(textwrap.wrap(token)), encoding="utf-16")
    early.start("gg-worker --join-file token")
    early.await_log("(?s)registered.*registered")


@pytest.mark.long
def test_a_restart_resumes_on_other_machines(cloud):
    cloud.open()
    box = cloud.add_worker("box1")
    cloud.laptop.run("ggctl submit --workers 1 --upload project --upload-checkpoints -- python spirals.py --sleep 0.01")
    box.await_log("uploaded")
    cloud.laptop.run("ggctl pause spirals --wait && ggctl cancel spirals")
    box.kill()
    cloud.laptop.run("echo 'print(6 * 7, end=chr(33))' >> project/spirals.py")
    cloud.laptop.run("ggctl restart spirals --name fixed --upload project")
    assert "still needs the checkpoint" in cloud.laptop.run("ggctl delete job spirals", check=False)
    cloud.add_worker("box2").await_log("42!")
    cloud.laptop.run("ggctl wait fixed && ggctl model pull fixed")
    assert resumed_from(cloud, "fixed") == max(checkpoints_in([box], "checkpoint written"))
    assert accuracy(cloud.laptop) > 0.9
    cloud.laptop.run("ggctl delete job spirals && ggctl delete job fixed")
    until(lambda: not list(cloud.server.home.glob("cluster/store.db.files/blocks/j-*")), "the deletion of the files")


def trainer_result(cloud, job):
    """Pulls the job. Returns the names of its files, its last Trainer state, and the weights by directory."""
    cloud.laptop.run(f"ggctl wait {job} --timeout 8m && mkdir {job} && cd {job} && ggctl model pull {job}")
    assert not cloud.events(job, "UploadFailed", "StartedOver")
    pulled = cloud.laptop.home / job
    files = pulled / f"{job}-files"
    names = {str(path.relative_to(files)) for path in files.rglob("*") if path.is_file()}
    state = json.loads((files / "trainer-output/checkpoint-100/trainer_state.json").read_text())
    places = {"job": pulled, "saved": files / "trainer-output", "best": files / state["best_model_checkpoint"]}
    return names, state, {key: safetensors.torch.load_file(path / "model.safetensors") for key, path in places.items()}


@pytest.mark.long
def test_the_example_trainer_loses_its_writer_and_then_all_machines(cloud):
    def submit(job):
        command = from_guide("project --wait").replace("--wait", f"--name {job}")
        laptop.run(re.sub("spirals.py.*", "with_trainer.py", command))

    def await_step(step):
        until(lambda: any(worker["step"] >= step for worker in cloud.status("faulty")["workers"]), f"step {step}", 600)

    cloud.open()
    laptop = cloud.laptop
    boxes = {name: cloud.add_worker(name) for name in ("box1", "box2")}
    for name in ("with_trainer.py", "gpt.py"):
        shutil.copy(ROOT / "examples/pytorch" / name, laptop.home / "project")
    laptop.run("echo 'torch.manual_seed(0)' >> project/gpt.py")  # Both jobs begin with the same weights.
    submit("calm")
    calm_names, calm_state, _ = trainer_result(cloud, "calm")

    with (laptop.home / "project/gpt.py").open("a") as module:  # The steps leave time for the faults.
        module.write("from torch.optim.optimizer import register_optimizer_step_post_hook as after_step\n")
        module.write("import time\nafter_step(lambda *_: time.sleep(0.7))\n")
    submit("faulty")
    await_step(55)
    boxes.pop(cloud.status("faulty")["workers"][0]["host"]).power_off()
    boxes["box3"] = cloud.add_worker("box3")
    await_step_on(cloud, "faulty", "box3")
    await_step(80)
    for box in boxes.values():
        box.power_off()
    for name in ("box4", "box5"):
        cloud.add_worker(name)
    assert resumed_from(cloud, "faulty") > 0
    names, state, weights = trainer_result(cloud, "faulty")

    # The successor had saved that one as rank 1, so a shared disk would hold it too.
    assert names - {"trainer-output/checkpoint-50/rng_state_1.pth"} == calm_names
    assert state["best_model_checkpoint"] == calm_state["best_model_checkpoint"]
    print("the best evaluation loss is", state["best_metric"], "and without faults", calm_state["best_metric"])
    assert state["best_metric"] == pytest.approx(calm_state["best_metric"], rel=0.05)
    assert [(line["step"], *line) for line in state["log_history"]] == [
        (line["step"], *line) for line in calm_state["log_history"]
    ]
    for key in ("job", "saved"):
        torch.testing.assert_close({name: weights[key][name] for name in weights["best"]}, weights["best"])


@pytest.mark.long
def test_a_gigabyte_goes_up_and_down_through_restarts(cloud):
    def transfer(receiver, client):
        peaks, last = [0, 0], 0

        def has(size):
            nonlocal last
            for i, process in enumerate((cloud.coordinator, client)):
                own = re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())
                peaks[i] = max(peaks[i], int(own[1]) >> 10 if own else 0)
            before, last = last, receiver.stored_bytes()
            assert last > before / 2 or before < 1e8, "the transfer began again"
            return last > size

        until(lambda: has(3e8), "a third of the file")
        assert last < 1e9
        cloud.restart_coordinator()
        until(lambda: has(1e9), "the whole file")
        print(f"to {receiver.name}: the coordinator took {peaks[0]} MiB, and its client {peaks[1]} MiB")
        assert max(peaks) < 200

    cloud.open()
    laptop, first = cloud.laptop, cloud.add_worker("box1", set_up="touch large")
    for name in ("server", "box1"):
        cloud.limit(name, 1000)
    shutil.copy(ROOT / "bench/files/ballast.py", laptop.home / "project")
    laptop.run("ggctl submit --workers 1 --upload project --upload-checkpoints -- python ballast.py 1000 50")
    first.await_log("job running")
    laptop.run("ggctl pause ballast")
    transfer(cloud.server, first.worker)
    first.await_log("uploaded")
    first.kill()
    pull = laptop.start("ggctl checkpoint pull ballast")
    transfer(laptop, pull)
    assert pull.wait(60) == 0
    second = cloud.add_worker("box2")
    laptop.run("ggctl resume ballast")
    transfer(second, second.worker)
    second.await_log("restored 250000000 values")


@pytest.mark.long
def test_the_model_is_what_the_job_has_trained(cloud):
    cloud.open()
    laptop, box, _ = cloud.laptop, cloud.add_worker("box1"), cloud.add_worker("box2")
    laptop.run("echo old > project/old.pt; echo 'raise OSError' >> project/spirals.py")
    assert "has not written it" in laptop.run(from_guide("--ddp").replace("ddp.pt", "old.pt"), check=False)
    assert "has not written it" in laptop.run("ggctl model pull plain-ddp", check=False)
    submit = "ggctl submit --workers 2 --upload project --wait --"
    assert "still gets the model" in laptop.run(f"{submit} python spirals.py", check=False)
    box.await_log("uploaded.*name=model")
    laptop.run("ggctl model pull spirals")
    assert accuracy(laptop) > 0.9
    assert "name the interpreter" in laptop.run(f"{submit} spirals.py", check=False)
    assert "write spirals.py" in laptop.run(f"{submit} python $PWD/project/spirals.py", check=False)
    assert "not among the uploaded" in laptop.run(f"{submit} python project/spirals.py", check=False)
    assert "not a URL" in laptop.run(f"{submit}set checkpoint.folder=s3://b/run -- python spirals.py", check=False)


@pytest.mark.long
def test_a_full_disk_fails_the_job_and_leaves_the_model_on_its_machine(cloud):
    cloud.open()
    cloud.server.run("mount -t tmpfs -o size=512k small cluster/store.db.files")
    box = cloud.add_worker("box1")
    files = "--set checkpoint.folder=runs --set model.output=model.safetensors --upload-checkpoints"
    refusal = cloud.laptop.run(f"{ENGINE_JOB} --workers 1 {files} --wait", check=False)
    assert "the model will take 1.6 MiB, but the coordinator has room for 0." in refusal

    # This job starts with room for its model, and the disk fills while it trains.
    cloud.server.run("mount -o remount,size=64m cluster/store.db.files")
    cloud.laptop.run(f"ggctl submit -f job.yaml --name tiny --set train.max_steps=1000 --workers 1 {files}")
    until(lambda: any(worker["step"] > 0 for worker in cloud.status("tiny")["workers"]), "the first step")
    cloud.server.run("cat /dev/zero > cluster/store.db.files/filler", check=False)
    assert "No space left" in cloud.laptop.run("ggctl wait tiny", check=False)
    assert "it is Failed" in cloud.laptop.run("ggctl model pull tiny", check=False)
    assert (box.home / "model.safetensors").exists()


@pytest.mark.long
def test_workers_that_differ_are_named_or_refused(cloud):
    cloud.open()
    script = (ROOT / "examples/pytorch/spirals.py").read_text()
    (cloud.add_worker("box1").home / "spirals.py").write_text(script)
    (cloud.add_worker("box2").home / "spirals.py").write_text(script.replace("dim=1), spiral", "dim=1), 2 - spiral"))
    named = r"worker box2.* differs from worker box1\S+ in spirals.py, the training data \(item 1 of a sample\):"
    for mismatch in ("warn", "fail", "ignore"):
        setting = "" if mismatch == "fail" else f"--set script.mismatch={mismatch}"
        submit = f"ggctl submit --workers 2 {setting} --wait -- python spirals.py"
        assert bool(re.search(named, cloud.laptop.run(submit, check=mismatch != "fail"))) == (mismatch != "ignore")


@pytest.mark.long
def test_a_mounted_bucket(cloud):
    if not os.path.exists("/dev/fuse"):
        pytest.skip("there is no /dev/fuse")
    cloud.open()
    cloud.server.start("mkdir -p store/bucket && rclone serve webdav store --addr :8080")
    cloud.server.await_log("started")
    remote = f"rclone config create store webdav url http://{cloud.server.address}:8080 && "
    boxes = [cloud.add_worker(name, set_up=remote + from_guide("rclone mount")) for name in ("box1", "box2")]
    cloud.laptop.run(from_guide("/mnt/bucket/runs"))
    until(lambda: len(checkpoints_in(boxes, "checkpoint written")) > 10, "checkpoints")
    for box in boxes:
        box.worker.kill()
    for box in boxes:
        box.kill()
    whole = set.intersection(*(set(checkpoints_in([box], "checkpoint written")) for box in boxes))
    boxes = [cloud.add_worker(name, set_up=remote + from_guide("rclone mount")) for name in ("box3", "box4")]
    assert resumed_from(cloud, "spirals") >= max(whole)
    cloud.laptop.run("ggctl wait spirals --timeout 5m")
    for box in boxes:
        box.power_off()
    cloud.laptop.run(remote + "rclone copy store:bucket/model.safetensors .")
    assert accuracy(cloud.laptop) > 0.9


@pytest.mark.long
def test_skypilot_accepts_the_task(cloud, tmp_path_factory):
    tools = tmp_path_factory.mktemp("skypilot")
    subprocess.run([sys.executable, "-m", "venv", tools], check=True)
    subprocess.run([tools / "bin/pip", "install", "--quiet", "--no-compile", "skypilot>=0.10"], check=True)
    check = "import sys, yaml; from sky.utils import common_utils as c, schemas as s; t = yaml.safe_load(sys.stdin); "
    check += "c.validate_schema(t, s.get_task_schema()); c.validate_schema(t['resources'], s.get_resources_schema())"
    offline, task = cloud.rent("laptop"), ROOT / "examples/skypilot/worker.yaml"
    offline.run(f'{tools}/bin/python -c "{check}" < {task}')
    assert "spots" in offline.run(f'sed s/use_spot/spots/ {task} | {tools}/bin/python -c "{check}"', check=False)
