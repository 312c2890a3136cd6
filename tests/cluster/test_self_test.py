# SPDX-License-Identifier: Apache-2.0
"""`ggctl doctor --self-test` with the real programs, with the stand-in for a GPU, and with parts that go wrong."""
import json
import signal
import unittest

from gg_cluster import BIN, ClusterTest, CTest

TESTS = BIN.resolve().parent / "tests"
WORKER, GPU_WORKER = BIN.resolve() / "gg-worker", TESTS / "gg_worker_cuda_on_host"
NO_GPU = {"CUDA_VISIBLE_DEVICES": "-1"}
# A shell command that stands for a part which the test is not about.
SKIP = r"""printf '{\n"result": "skipped"\n}\n'; exit"""
CPU_PARTS = "*device?onednn*|--self-test*device?reference*"


@CTest(label="cluster-rest", timeout=600)
class SelfTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.report = self.folder / "report.json"
        self.temporary = self.folder / "tmp"
        self.temporary.mkdir()

    def begin(self, *arguments, env):
        return self.start("doctor", "--self-test", "--report", self.report, *arguments,
                          env={"TMPDIR": str(self.temporary), "GGCTL_CONFIG": "/nonexistent", **env})

    def parts(self, run, code):
        self.assertEqual(run.finish(120), code, run.stderr())
        self.assertEqual(list(self.temporary.iterdir()), [])
        return {part["name"]: part for part in json.loads(self.report.read_text())["parts"]}

    def programs(self, cases, worker=WORKER):
        """--bin-dir with a gg-worker that first runs `cases`: a shell pattern of its arguments -> a command."""
        folder = self.folder / "bin"
        folder.mkdir()
        (folder / "gg-coordinator").symlink_to(BIN.resolve() / "gg-coordinator")
        lines = "".join(f"{pattern}) {command};;\n" for pattern, command in cases.items())
        (folder / "gg-worker").write_text(f'#!/bin/sh\ncase "$*" in\n{lines}esac\nexec "{worker}" "$@"\n')
        (folder / "gg-worker").chmod(0o755)
        return "--bin-dir", folder

    def gpu(self, words):
        """The environment of a machine with a GPU. Its libcuda.so.1 opens but has no functions."""
        (self.folder / "libcuda.so.1").symlink_to(TESTS / "nvidia/libnvidia-ml.so.1")
        return {"LD_LIBRARY_PATH": f"{TESTS / 'nvidia'}:{self.folder}", "GG_GPU_ON_HOST": words}

    def test_this_machine_passes(self):
        run = self.begin("-o", "json", env={"SOME_TOKEN": "hush-hush", **NO_GPU})
        parts = self.parts(run, 0)
        self.assertEqual(run.json(), json.loads(self.report.read_text()))
        self.assertNotIn("hush-hush", self.report.read_text())
        for name in ("doctor", "bandwidth shared-memory", "bandwidth grpc"):
            self.assertEqual(parts[name]["result"], "passed", parts[name])
        self.assertEqual(parts["cuda"]["result"], "skipped")
        self.assertIsNone(parts["doctor"]["details"]["cluster"])
        self.assertEqual(run.json()["versions"]["gg_worker"], run.json()["versions"]["ggctl"])
        kernels = parts["kernels onednn fp32"]
        built_in = "not built in" not in kernels["summary"]
        self.assertEqual(parts[f"training {'onednn' if built_in else 'reference'} fp32"]["result"], "passed")
        if built_in:
            self.assertLessEqual({"convolution", "dropout", "adam", "loss softmax-cross-entropy"},
                                 {operator["name"] for operator in kernels["details"]["operators"]})

    def test_a_crash_and_a_hang_fail_and_the_rest_runs(self):
        programs = self.programs({"*self-test?fp32*": "echo last words; kill -KILL $$",
                                  "*self-test?bf16*": SKIP,
                                  "*worker-id?worker-1*": "echo cannot start; exit 3",
                                  "*self-test?shared-memory*": "sleep 1000",
                                  "*self-test?grpc*": "exit 0"})
        parts = self.parts(self.begin(*programs, "--part-timeout", "2s", env=NO_GPU), 1)
        for name, words in {"kernels onednn fp32": "killed by signal 9", "training onednn fp32": "",
                            "bandwidth shared-memory": "did not end within 2s", "bandwidth grpc": "no result"}.items():
            self.assertEqual(parts[name]["result"], "failed", parts[name])
            self.assertIn(words, parts[name]["summary"])
        self.assertEqual(parts["kernels onednn fp32"]["logs"], {"gg-worker": ["last words"]})
        self.assertIn("coordinator", parts["training onednn fp32"]["logs"])
        self.assertIn("bandwidth rdma", parts)

    def test_ctrl_c_leaves_nothing(self):
        programs = self.programs({"--self-test*": SKIP, "*worker-id?worker-1*": "exec sleep 1000"})
        run = self.begin(*programs, env=NO_GPU)
        run.wait_for(lambda: run.children("sleep"), "the training")
        run.process.send_signal(signal.SIGINT)
        self.assertEqual(run.finish(10), 130, run.stderr())
        self.assertEqual(list(self.temporary.iterdir()), [])
        self.assertFalse(self.report.exists())

    def test_a_gpu_that_does_not_work_fails(self):
        programs = self.programs({CPU_PARTS: SKIP})
        parts = self.parts(self.begin(*programs, env=self.gpu("idle")), 1)
        for name in ("kernels cuda:0 fp32", "bandwidth cuda:0", "training cuda:0 fp32"):
            self.assertEqual(parts[name]["result"], "failed", parts[name])

    @unittest.skipUnless(GPU_WORKER.exists(), "this build has no CUDA")
    def test_each_gpu_is_tested(self):
        programs = self.programs({CPU_PARTS: SKIP, "*self-test?fp32*|*self-test?tf32*|*self-test?bf16*": SKIP,
                                  "--coordinator*": 'set -- "$@" --device reference',  # the stand-in has no auto
                                  "*self-test?fp16*": f'echo "$CUDA_VISIBLE_DEVICES" >> "{self.folder}/seen"'},
                                 GPU_WORKER)
        parts = self.parts(self.begin(*programs, env=self.gpu("two")), 0)
        self.assertIn("torch", parts["script cuda:0,1"]["summary"])  # which cannot use the stand-in
        self.assertEqual({name for name, part in parts.items() if "cuda" in name and part["result"] == "passed"
                          and "rdma" not in name},
                         {"kernels cuda:0 fp16", "kernels cuda:1 fp16", "bandwidth cuda:0", "bandwidth cuda:1",
                          "training cuda:0,1 fp16"})
        self.assertEqual((self.folder / "seen").read_text().split(), ["0", "1"])
