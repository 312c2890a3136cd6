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
                     "share/gossipgrad/scripts/images-to-idx"):
            self.assertGreater((self.folder / name).stat().st_size, 0)

    def test_quickstart_without_apt_names_the_conda_environment(self):
        for program in ("bash", "dirname", "awk", "cat"):
            (self.folder / program).symlink_to(shutil.which(program))
        done = call(ROOT / "scripts/quickstart", env={"PATH": str(self.folder)})
        self.assertEqual(done.returncode, 1)
        self.assertIn("no apt", done.stderr)
        self.assertIn("conda env create -f environment.yml", done.stderr)
