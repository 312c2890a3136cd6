# SPDX-License-Identifier: Apache-2.0
"""`cmake --install` of this build, and what a system without apt is told."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]


def call(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=120, **options)


class Install(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gg install ")))

    def test_the_installed_programs_train_an_installed_example(self):
        done = call("cmake", "--install", os.environ["GG_BUILD_DIR"], "--prefix", self.folder)
        self.assertEqual(done.returncode, 0, done.stderr)
        done = call(self.folder / "bin/ggctl", "local", "run", "-f", "share/gossipgrad/examples/fashion-mlp.yaml",
                    "--workers", "2", "--set", "data.format=synthetic", "--set", "train.max_steps=5",
                    cwd=self.folder, env=os.environ | {"GOSSIPGRAD_CACHE_DIR": str(self.folder / "cache")})
        self.assertEqual(done.returncode, 0, done.stderr)
        for program, option in (("ggctl", "--server"), ("gg-coordinator", "--store"), ("gg-worker", "--coordinator")):
            page = self.folder / f"share/man/man1/{program}.1"
            self.assertIn(option, page.read_text().replace("\\-", "-"))
            for builders_path in (os.environ["GG_BUILD_DIR"], f"{pathlib.Path.home()}/.cache"):
                self.assertNotIn(builders_path, page.read_text().replace("\\-", "-"))
        for name in ("share/bash-completion/completions/ggctl", "share/zsh/site-functions/_ggctl",
                     "share/fish/vendor_completions.d/ggctl.fish", "lib/systemd/system/gossipgrad-worker.service",
                     "lib/systemd/system/gossipgrad-worker@.service", "share/gossipgrad/scripts/images-to-idx"):
            self.assertGreater((self.folder / name).stat().st_size, 0)

    def test_quickstart_without_apt_names_the_conda_environment(self):
        for program in ("bash", "dirname", "awk", "cat"):
            (self.folder / program).symlink_to(shutil.which(program))
        done = call(ROOT / "scripts/quickstart", env={"PATH": str(self.folder)})
        self.assertEqual(done.returncode, 1)
        self.assertIn("no apt", done.stderr)
        self.assertIn("conda env create -f environment.yml", done.stderr)


class CudaToolkit(unittest.TestCase):
    """What CMake makes of a toolkit that consists of its version and two headers."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gg-cuda-")))

    def configure(self, wish, cuda, cudnn):
        files = {
            "toolkit/cublas_v2.h": "",
            "cudnn/cudnn_version.h": f"#define CUDNN_MAJOR {cudnn}\n",
            "FindCUDAToolkit.cmake": f"set(CUDAToolkit_FOUND ON)\nset(CUDAToolkit_VERSION {cuda})\n"
                                     f"set(CUDAToolkit_INCLUDE_DIRS {self.folder}/toolkit)\n",
            "CMakeLists.txt": "cmake_minimum_required(VERSION 4.4)\nproject(probe CXX)\n"
                              f'set(CMAKE_MODULE_PATH {self.folder} "{ROOT}/cmake")\n'
                              'include(GgDependencies)\nmessage(STATUS "CUDA is ${GG_HAVE_CUDA}")\n',
        }
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_text(text)
        done = call("cmake", "-GNinja", "-S", self.folder, "-B", self.folder / "build", f"-DGG_WITH_CUDA={wish}",
                    "-DCMAKE_CUDA_COMPILER=nvcc", f"-DGG_CUDNN_INCLUDE={self.folder}/cudnn")
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def test_old_software_is_skipped_by_auto_and_stops_on(self):
        for cuda, cudnn, reason in (("12.4", 8, "holds cuDNN 8: install cuDNN 9"), ("11.8", 9, "is CUDA 11.8")):
            code, said = self.configure("AUTO", cuda, cudnn)
            self.assertEqual(code, 0, said)
            self.assertRegex(said, f"Building without CUDA, because .*{reason}.* CUDA is OFF")
            code, said = self.configure("ON", cuda, cudnn)
            self.assertEqual(code, 1, said)
            self.assertRegex(said, f"GG_WITH_CUDA=ON, but .*{reason}")

    def plan(self, wanted, supported, local=""):
        script = self.folder / "plan.cmake"
        script.write_text(f'cmake_minimum_required(VERSION 4.4)\ninclude("{ROOT}/cmake/GgCuda.cmake")\n'
                          f'gg_cuda_code(X "{wanted}" "{supported}" "{local}")\n'
                          'message("${X_MACHINE}|${X_PTX}|${X_OBSTACLE}")\n')
        return call("cmake", "-P", script).stderr.strip()

    def test_every_generation_of_the_toolkit_gets_code(self):
        cuda12, cuda13 = "50;60;61;70;75;80;86;90", "100;120;75;80;86;90"
        self.assertEqual(self.plan("auto", cuda13), "80;90|75|")
        self.assertEqual(self.plan("auto", cuda12, local="60;120"), "60;80;90|50|")
        self.assertEqual(self.plan("all-major", cuda13), "75;80;90;100;120|75|")
        self.assertEqual(self.plan("80-real;90;100-virtual", cuda13), "80;90|90;100|")
        self.assertIn("has '60', but this nvcc compiles for 75, 80", self.plan("60", cuda13))
        self.assertRegex(self.plan("auto", ""), r"^\|\|.*--list-gpu-arch")
