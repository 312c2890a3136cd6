# SPDX-License-Identifier: Apache-2.0
"""Which files of model.output count as lost. test_private_disks.py has whole jobs."""

import time

import pytest

from gossipgrad._state.output_files import OutputFiles

FILE_CLOCK_TICK = 0.02


class Machine:
    """A worker's output directory, with the files that came with the script."""

    def __init__(self, root, uploaded=(), is_shared=False):
        self.directory = root / "out"
        self.directory.mkdir(parents=True, exist_ok=True)
        self.save(*uploaded)
        (root / "mark").touch()
        self.since = 0 if is_shared else (root / "mark").stat().st_ctime_ns
        time.sleep(FILE_CLOCK_TICK)
        self.start()

    def start(self):
        self.warnings = []
        self.files = OutputFiles(str(self.directory), self.since, self.warnings.append)

    def save(self, *paths):
        for path in paths:
            (self.directory / path).parent.mkdir(exist_ok=True)
            (self.directory / path).write_text("weights")

    def listing_as_writer(self):
        self.files.is_writer = True
        return self.files.listing()

    def lacking(self):
        self.files.warn_of_lost()
        return "".join(self.warnings).partition(", which")[0].removeprefix("model.output lacks ")


@pytest.fixture
def first(tmp_path):
    return Machine(tmp_path / "first", uploaded=["README", "models/best.pt"])


@pytest.fixture
def second(tmp_path):
    return Machine(tmp_path / "second", uploaded=["README", "models/best.pt"])


def test_a_successor_lacks_only_what_it_has_not_saved_itself(first, second):
    first.save("config.json", "last.pt", "models/best.pt", ".partial")
    second.save("config.json")
    second.files.receive(first.listing_as_writer())
    second.save("last.pt")
    assert second.lacking() == "models/best.pt"
    assert "The models/best.pt in it is an older one" in second.warnings[0]


def test_a_loss_is_passed_on_to_the_next_successor(first, second, tmp_path):
    first.save("a.pt")
    second.files.receive(first.listing_as_writer())
    second.save("b.pt")
    third = Machine(tmp_path / "third")
    third.files.receive(second.listing_as_writer())
    assert third.lacking() == "a.pt, b.pt"
    assert "older" not in third.warnings[0]


def test_another_workers_checkpoint_has_only_the_writers_files(first, second, tmp_path):
    first.save("a.pt")
    second.save("rank-1.log")
    second.files.receive(first.listing_as_writer())
    third = Machine(tmp_path / "third")
    third.files.resume(second.files.listing())
    assert third.lacking() == "a.pt"


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_file_that_the_script_has_replaced_since_the_checkpoint_is_not_lost(tmp_path, is_shared):
    machine = Machine(tmp_path, is_shared=is_shared)
    machine.save("epoch-1.pt")
    checkpoint = machine.listing_as_writer()
    (machine.directory / "epoch-1.pt").rename(machine.directory / "epoch-2.pt")
    machine.start()
    machine.files.resume(checkpoint)
    assert machine.lacking() == ""


def test_a_job_without_an_output_directory_lacks_nothing(first):
    first.save("a.pt")
    warnings = []
    files = OutputFiles("", 0, warnings.append)
    files.resume(first.listing_as_writer())
    files.warn_of_lost()
    assert not warnings
