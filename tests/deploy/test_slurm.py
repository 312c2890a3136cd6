# SPDX-License-Identifier: Apache-2.0
"""deploy/slurm on a real Slurm: its daemons on loopback, three nodes that are this machine."""
import getpass
import os
import secrets
import signal
import socket

from helpers import BIN, ROOT, DeployTest, free_ports, processes_with, wait_for

NODES = ["n1", "n2", "n3"]
SCRIPT = ROOT / "deploy/slurm/gossipgrad.sbatch"
# Records what Slurm and the script give a worker, then trains on the CPU: the GPUs here are stand-ins.
RECORDER = """\
#!/bin/bash
echo "cpus=$SLURM_CPUS_PER_TASK gpu=$SLURMD_NODENAME/$CUDA_VISIBLE_DEVICES $*" >"given-$SLURM_JOB_ID-$SLURM_PROCID"
exec {worker} "${{@/#cuda/auto}}"
"""
CONFIGURATION = """\
ClusterName=test
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={port}
SlurmUser={user}
SlurmdUser={user}
AuthType=auth/munge
AuthInfo=socket={folder}/munge.sock
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/%n
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SwitchType=switch/none
MpiDefault=none
JobAcctGatherType=jobacct_gather/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core
GresTypes=gpu
SlurmdParameters=config_overrides
MessageTimeout=60
KillWait=60
ReturnToService=2
MinJobAge=300
{nodes}
PartitionName=all Nodes=ALL Default=YES MaxTime=INFINITE State=UP
"""


class OnSlurm(DeployTest):
    def setUp(self):
        self.needs("munged", "slurmctld", "slurmd", "sbatch")
        super().setUp()
        controller, *ports = free_ports(1 + len(NODES))
        nodes = "\n".join(f"NodeName={node} NodeHostname={socket.gethostname()} NodeAddr=127.0.0.1 Port={port} CPUs=4 Gres=gpu:2 RealMemory=100"
                          for node, port in zip(NODES, ports))
        (self.folder / "slurm.conf").write_text(CONFIGURATION.format(
            host=socket.gethostname(), port=controller, user=getpass.getuser(), folder=self.folder, nodes=nodes))
        for gpu, device in (("gpu0", "/dev/null"), ("gpu1", "/dev/zero")):
            (self.folder / gpu).symlink_to(device)
        (self.folder / "gres.conf").write_text(f"Name=gpu File={self.folder}/gpu[0-1]\n")
        self.environment["SLURM_CONF"] = str(self.folder / "slurm.conf")
        self.environment["GOSSIPGRAD_FAIL_POINTS"] = "step=sleep(25)"  # no job is over before a test has done to it what it wants
        for name in ["state", *NODES]:
            (self.folder / name).mkdir()
        self.start_munge()
        self.start("slurmctld", "-D", "-i")
        self.slurmd = {node: self.start("slurmd", "-D", "-N", node) for node in NODES}
        wait_for(lambda: self.run_to_end("sinfo", "-h", "-t", "idle", "-o", "%D", check=False).stdout.strip() == "3", "three idle nodes", every=0.5)

    def start_munge(self):
        key = self.folder / "munge.key"
        key.write_bytes(secrets.token_bytes(128))
        key.chmod(0o600)
        self.start("munged", "--foreground", "--force", f"--socket={self.folder}/munge.sock", f"--key-file={key}",
                   f"--pid-file={self.folder}/munge.pid", f"--log-file={self.folder}/munge.log", f"--seed-file={self.folder}/munge.seed")
        wait_for((self.folder / "munge.sock").exists, "munge")

    def submit(self, *settings):
        """The id of a job on all nodes."""
        arguments = [part for setting in settings for part in ("--set", setting)]
        return self.run_to_end("sbatch", "--parsable", "--nodes=3", SCRIPT, "-f", "small.yaml", *arguments).stdout.strip()

    def given_to_workers(self, *sbatch):
        """Trains a job, and returns the words that each worker recorded."""
        recorder = self.folder / "bin/gg-worker"
        recorder.parent.mkdir(exist_ok=True)
        recorder.write_text(RECORDER.format(worker=BIN / "gg-worker"))
        recorder.chmod(0o755)
        self.environment["PATH"] = f"{recorder.parent}:{self.environment['PATH']}"
        job = self.run_to_end("sbatch", "--parsable", *sbatch, "-f", "small.yaml", "--set=train.max_steps=2").stdout.strip()
        self.wait_until_trained(job)
        return [path.read_text().split() for path in self.folder.glob(f"given-{job}-*")]

    def failure_of(self, job):
        wait_for(lambda: self.state(job) == "FAILED", f"job {job} to fail", every=0.5)
        return self.log(job)

    def log(self, job):
        path = self.folder / f"gossipgrad-{job}.log"
        return path.read_text() if path.exists() else ""

    def state(self, job):
        fields = self.run_to_end("scontrol", "-o", "show", "job", job).stdout.split()
        return next(field.removeprefix("JobState=") for field in fields if field.startswith("JobState="))

    def wait_until_trained(self, job):
        wait_for(lambda: self.state(job) not in ("PENDING", "RUNNING", "COMPLETING", "REQUEUED"), f"the end of job {job}", 180, every=0.5)
        self.assertEqual(self.state(job), "COMPLETED", self.log(job))
        self.assertIn("small: Succeeded", self.log(job))

    def programs(self, name):
        return [pid for pid, command in processes_with(self.token).items() if os.path.basename(command.split(" ")[0]) == name]

    def test_a_job_is_trained_and_everything_ended(self):
        job = self.submit()
        self.wait_until_trained(job)
        self.assertIn("on 3 workers", self.log(job))
        wait_for(lambda: not self.programs("gg-worker") and not self.programs("gg-coordinator"), "all to end")

    def test_a_worker_gets_its_whole_node_and_further_flags_without_slurm_ntasks(self):
        script = self.folder / "as-on-23.02.sbatch"
        script.write_text(SCRIPT.read_text().replace("\nset -e", "\nunset SLURM_NTASKS SLURM_NPROCS\nset -e"))
        self.environment["GOSSIPGRAD_WORKER_FLAGS"] = "--threads 1 --topology rack=a"
        given = self.given_to_workers("--nodes=2", script)
        self.assertEqual([(words[0], words[-4:]) for words in given], [("cpus=4", ["--threads", "1", "--topology", "rack=a"])] * 2)

    def test_workers_of_a_node_get_a_gpu_and_a_share_of_the_cpus_each(self):
        for option in ("--gpus-per-task=1", "--gpus-per-node=2"):
            with self.subTest(option):
                given = self.given_to_workers("--nodes=1", "--ntasks-per-node=2", option, SCRIPT)
                self.assertEqual([(words[0], words[-2:]) for words in given], [("cpus=2", ["--device", "cuda"])] * 2)
                self.assertEqual(sorted(words[1] for words in given), ["gpu=n1/0", "gpu=n1/1"])

    def test_more_workers_than_gpus_share_them_with_a_note(self):
        given = self.given_to_workers("--nodes=1", "--ntasks-per-node=3", "--gpus-per-node=2", SCRIPT)
        self.assertEqual(sorted(words[1] for words in given), ["gpu=n1/0", "gpu=n1/0", "gpu=n1/1"])
        self.assertIn("pass --ntasks-per-node 2", next(self.folder.glob("gossipgrad-*.log")).read_text())

    def test_each_task_runs_the_script_with_a_gpu_of_its_own(self):
        """The script never joins, so the job fails, once both have started; tests/python trains real scripts."""
        script = ('echo "$GOSSIPGRAD_LOCAL_RANK $CUDA_VISIBLE_DEVICES" >"ran-$SLURM_JOB_ID-$SLURM_PROCID"; '
                  'until [ -s "ran-$SLURM_JOB_ID-0" ] && [ -s "ran-$SLURM_JOB_ID-1" ]; do sleep 0.1; done; exit 3')
        job = self.run_to_end("sbatch", "--parsable", "--nodes=1", "--ntasks-per-node=2", "--gpus-per-node=2", SCRIPT,
                              "--name=tasks", "--", "sh", "-c", script).stdout.strip()
        log = self.failure_of(job)
        self.assertIn("tasks: Failed", log)
        self.assertEqual(sorted(path.read_text() for path in self.folder.glob(f"ran-{job}-*")), ["0 0\n", "1 1\n"], log)

    def test_jobs_cannot_reach_the_files_of_the_script(self):
        self.assertIn("is outside the directory that jobs may use", self.failure_of(self.submit("model.output=m.safetensors")))
        for directory in (".", "cache"):
            self.environment["GOSSIPGRAD_JOB_FILES"] = directory
            self.assertIn("a job could overwrite", self.failure_of(self.submit()))
        self.environment["GOSSIPGRAD_JOB_FILES"] = "/"
        self.wait_until_trained(self.submit("model.output=m.safetensors", "train.max_steps=2"))

    def test_the_others_go_on_when_a_node_is_lost(self):
        job = self.submit("train.epochs=1000", "train.max_steps=800")
        wait_for(lambda: "Running  epoch" in self.log(job), "training")
        # With everything on it, as when its power goes.
        lost = [pid for pid, command in processes_with(self.token).items()
                if pid == self.slurmd["n3"].pid or "worker-2" in command]
        self.assertGreaterEqual(len(lost), 2)
        for pid in lost:
            os.kill(pid, signal.SIGKILL)
        self.run_to_end("scontrol", "update", "nodename=n3", "state=down", "reason=lost")  # as Slurm does after SlurmdTimeout
        wait_for(lambda: "on 2 workers" in self.log(job), "the others to go on")
        self.wait_until_trained(job)

    def test_what_slurm_begins_again_goes_on_from_its_checkpoint(self):
        job = self.submit("train.epochs=8", f"checkpoint.folder={self.folder}/files/checkpoints")
        wait_for(lambda: list(self.folder.glob("files/checkpoints/*/*")), "a checkpoint")
        self.run_to_end("scontrol", "requeue", job)
        wait_for(lambda: self.state(job) == "PENDING", "the job to be put back", every=0.5)
        self.run_to_end("scontrol", "update", f"jobid={job}", "StartTime=now")
        self.wait_until_trained(job)
        self.assertIn("the run resumes from", (self.folder / f"gossipgrad-{job}" / "worker-0.log").read_text())

    def test_a_job_that_is_cancelled_leaves_a_checkpoint_and_no_process(self):
        job = self.submit("data.train_samples=500000")  # far from the end of an epoch
        wait_for(lambda: "Running  epoch" in self.log(job), "training")
        self.run_to_end("scancel", job)
        wait_for(lambda: self.state(job) == "CANCELLED", "the job to end", every=0.5)
        wait_for(lambda: not self.programs("gg-worker") and not self.programs("gg-coordinator"), "all to end")
        self.assertTrue(list(self.folder.glob("files/gossipgrad-*/checkpoints/*/*")), self.log(job))
