# SPDX-License-Identifier: Apache-2.0
"""unpack_layer.py WHEEL PROGRAM FILE: writes helm or kubectl of a wheel of layers.txt to FILE."""
import io
import pathlib
import sys
import tarfile
import zipfile


def main(wheel, program, file):
    with zipfile.ZipFile(wheel) as outer:
        packed, = (outer.read(name) for name in outer.namelist() if name.endswith(".jsii.tgz"))
    with tarfile.open(fileobj=io.BytesIO(packed)) as package:
        layer = package.extractfile("package/lib/layer.zip").read()
    with zipfile.ZipFile(io.BytesIO(layer)) as programs:
        pathlib.Path(file).write_bytes(programs.read(f"{program}/{program}"))
    pathlib.Path(file).chmod(0o755)


if __name__ == "__main__":
    main(*sys.argv[1:])
