# SPDX-License-Identifier: Apache-2.0
"""scripts/chart-tools, in a copy of the project where no package is to be had."""
import shutil
import subprocess

from chart import ROOT


def test_what_was_missing_is_looked_for_again(tmp_path):
    requirements = "tests/chart/requirements.txt"
    copies = {name: name for name in ("scripts/chart-tools", "scripts/lib.sh", requirements)}
    for copy, name in (copies | {"build/chart-tools/venv/installed.txt": requirements}).items():
        (tmp_path / copy).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / copy)
    path = tmp_path / "path"
    path.mkdir()
    for program in "bash cat cmp cut dirname flock ln mkdir nproc rm sed sha256sum".split():
        (path / program).symlink_to(shutil.which(program))

    def tools_with(program):
        (path / program).write_text("#!/bin/sh\necho v3.0.0\n")
        (path / program).chmod(0o755)
        subprocess.run([tmp_path / "scripts/chart-tools"], env={"PATH": str(path), "HOME": str(tmp_path)}, check=True)
        return {link.name for link in (tmp_path / "build/chart-tools/bin").iterdir()}
    assert tools_with("helm") == {"helm3"}
    assert tools_with("kubectl") == {"helm3", "kubectl"}
    assert tools_with("micromamba") >= {"helm4", "kube-apiserver"}
