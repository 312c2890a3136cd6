# SPDX-License-Identifier: Apache-2.0
import os

import numpy
import pytest
from side import Side


class Tool:
    """gg-bench-data on bytes and arrays. A bad record raises ValueError."""

    def __init__(self, side, directory):
        self.ask = side.ask
        self.file, self.out = directory / "in", directory / "out"

    def _run(self, content, dtype, **request):
        self.file.write_bytes(content)
        answer = self.ask(file=str(self.file), out=str(self.out), **request)
        if "error" in answer:
            raise ValueError(answer["error"])
        return numpy.fromfile(self.out, dtype).reshape(answer["shape"]), answer.get("params")

    def decode(self, content, **request):
        return self._run(content, "uint8", op="decode", **request)[0]

    def transform(self, content, **request):
        return self._run(content, "float32", op="transform", epoch=3, **request)


@pytest.fixture
def tool(tmp_path):
    with Side(os.path.join(os.environ["GG_BIN_DIR"], "gg-bench-data")) as side:
        yield Tool(side, tmp_path)
