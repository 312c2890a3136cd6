# SPDX-License-Identifier: Apache-2.0
"""Copies the licences of the packages that own some files, and lists them in NOTICE:   write_notices.py OUT FILE...

A file of no known package is listed as UNKNOWN, which scripts/package refuses.
"""

from __future__ import annotations

import functools
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

PREFACE = """GossipGraD's wheel includes these works, with unmodified code, each under its own licence. The texts are
in the directory of each name. Their distributors provide the source of these versions. You may replace the shared
libraries in lib/gossipgrad.
"""


class Package(NamedTuple):
    name: str
    origin: str
    texts: list[Path]


@functools.cache
def conda_records(prefix: Path) -> dict[Path, Any]:
    records = [json.loads(path.read_text()) for path in prefix.glob("conda-meta/*.json")]
    return {prefix / name: record for record in records for name in record["files"]}


def from_conda(file: Path) -> Package | None:
    prefix = next((above for above in file.parents if (above / "conda-meta").is_dir()), None)
    if not prefix or not (record := conda_records(prefix).get(file)):
        return None
    texts = list(Path(record["extracted_package_dir"]).glob("info/licenses/*"))
    texts += [prefix / name for name in record["files"] if name.startswith("share/licenses/")]
    if "GCC-exception" in record["license"] and (
        linker := from_conda(next(prefix.glob("bin/*-ld"), file.parent).resolve())
    ):
        texts += [text for text in linker.texts if text.name == "COPYING3"]  # GCC's packages have only the exception
    if not texts and record["license"] != "blessing":  # SQLite is in the public domain
        return None
    return Package(record["name"], f"conda-forge, {record['version']} {record['build']}, {record['license']}", texts)


def from_cuda(file: Path) -> Package | None:
    patterns = ("EULA.txt", "dist-info/nvidia_cuda_runtime*/**/License.txt")
    texts = [text for above in list(file.parents)[:4] for pattern in patterns for text in above.glob(pattern)]
    return Package("cuda-runtime", "NVIDIA, no source", texts) if texts and "cudart" in file.name else None


def from_debian(file: Path) -> Package | None:
    def query(*words: str) -> str:
        return subprocess.run(["dpkg-query", *words], capture_output=True, text=True, check=False).stdout

    if not shutil.which("dpkg-query"):
        return None
    name = query("--search", "*" + str(file).removeprefix("/usr")).partition(":")[0]
    own = Path("/usr/share/doc", name, "copyright")
    if not own.exists():
        return None
    cited = map(Path, re.findall(r"/usr/share/common-licenses/[\w.-]*\w", own.read_text(errors="replace")))
    return Package(name, "Debian, " + query("--show", "-f=${Version}", name), [own, *filter(Path.exists, cited)])


def main(out: Path, files: list[Path]) -> None:
    owned: dict[str, list[str]] = {}
    for file in files:
        real = file.resolve()
        package = from_conda(real) or from_cuda(real) or from_debian(real) or Package("UNKNOWN", "no licence found", [])
        owned.setdefault(f"{package.name} ({package.origin})", []).append(file.name)
        (out / package.name).mkdir(parents=True, exist_ok=True)
        for text in package.texts:
            if text.is_dir():
                shutil.copytree(text, out / package.name / text.name, dirs_exist_ok=True)
            else:
                shutil.copyfile(text, out / package.name / text.name)
    (out / "NOTICE").write_text(PREFACE + "".join(f"\n{key}: {', '.join(owned[key])}\n" for key in sorted(owned)))


if __name__ == "__main__":
    main(Path(sys.argv[1]), [Path(name) for name in sys.argv[2:]])
