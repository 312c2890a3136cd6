# SPDX-License-Identifier: Apache-2.0
"""Times a script's save of many small files, and their pull."""

import time

from harness.cluster import Broken
from testbed import Testbed, Timings, seconds_of


def measure(testbed: Testbed, files: int) -> Timings:
    testbed.add_worker("first")
    mark = testbed.directory / "saved"
    testbed.submit_script("saver", "--files", files, "--mark", mark)
    testbed.ggctl("wait", "saver")
    save = time.time() - float(mark.read_text())
    pull = seconds_of(lambda: testbed.ggctl("model", "pull", "saver"))
    pulled = len(list(testbed.directory.glob("saver-files/save/*")))
    if pulled != files:
        raise Broken(f"the pull has brought {pulled} of {files} files")
    return {"Save of files": save, "Pull of files": pull}
