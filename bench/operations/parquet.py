# SPDX-License-Identifier: Apache-2.0
"""Times `ggctl init` on a Parquet table, and the start of the job that it writes."""

import sys

from testbed import HERE, ROOT, Testbed, Timings, seconds_of

INSTALL_PYARROW = "import extra_libraries; print(extra_libraries.install('parquet')['PYTHONPATH'].split(':')[-1])"


def _pyarrow_directory(testbed: Testbed) -> str:
    """Returns where the tests keep pyarrow, and installs it there if need be."""
    variables = (f"PYTHONPATH={ROOT / 'tests/python'}", f"GOSSIPGRAD_BIN={testbed.bin_dir}")
    return testbed.run("env", *variables, sys.executable, "-c", INSTALL_PYARROW).splitlines()[-1]


def measure(testbed: Testbed, rows: int) -> Timings:
    testbed.environment["PYTHONPATH"] = _pyarrow_directory(testbed)
    table = testbed.directory / "train.parquet"
    testbed.run(sys.executable, HERE / "write_table.py", table, rows)
    testbed.add_worker("first")
    init = seconds_of(lambda: testbed.ggctl("init", "--data", table, "--workers", 1))
    start = testbed.seconds_to_first_step(lambda: testbed.ggctl("submit", "-f", "job.yaml"), "first")
    return {"`ggctl init`, Parquet": init, "Start, Parquet": start}
