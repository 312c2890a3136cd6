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
        self.save(*uploaded, content="uploaded")
        (root / "mark").touch()
        self.since = 0 if is_shared else (root / "mark").stat().st_ctime_ns
        self.start()

    def start(self):
        self.warnings = []
        self.files = OutputFiles(str(self.directory), self.since, self.warnings.append)

    def save(self, *paths, content="weights"):
        time.sleep(FILE_CLOCK_TICK)
        for path in paths:
            (self.directory / path).parent.mkdir(exist_ok=True)
            (self.directory / path).write_text(content)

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
    second.save("last.pt", content="later weights")
    assert second.lacking() == "files in models"
    assert "The models/best.pt in it is another version" in second.warnings[0]


@pytest.mark.parametrize("padding", [0, 1 << 20])
def test_a_version_that_the_successor_had_saved_earlier_hides_no_loss(first, second, padding):
    second.save("best.pt", content=" " * padding + "epoch 2")
    first.save("best.pt", content=" " * padding + "epoch 5")
    second.files.receive(first.listing_as_writer())
    assert second.lacking() == "best.pt"
    first.files.receive(second.listing_as_writer())
    assert first.lacking() == ""


def test_directories_of_the_same_age_are_told_apart(first, second):
    first.since = second.since
    first.start()
    first.save("a.pt")
    second.files.receive(first.listing_as_writer())
    assert second.lacking() == "a.pt"


def test_a_loss_is_passed_on_to_the_next_successor(first, second, tmp_path):
    first.save("a.pt")
    second.files.receive(first.listing_as_writer())
    second.save("b.pt")
    third = Machine(tmp_path / "third")
    third.files.receive(second.listing_as_writer())
    assert third.lacking() == "a.pt, b.pt"
    assert "another version" not in third.warnings[0]


def test_another_workers_checkpoint_has_only_the_writers_files(first, second, tmp_path):
    first.save("a.pt")
    second.save("rank-1.log")
    second.files.receive(first.listing_as_writer())
    third = Machine(tmp_path / "third")
    third.files.receive(second.files.listing())
    assert third.lacking() == "a.pt"


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_file_that_the_script_has_replaced_since_the_checkpoint_is_not_lost(tmp_path, is_shared):
    machine = Machine(tmp_path, is_shared=is_shared)
    machine.save("epoch-1.pt")
    checkpoint = machine.listing_as_writer()
    (machine.directory / "epoch-1.pt").rename(machine.directory / "epoch-2.pt")
    machine.start()
    machine.files.receive(checkpoint)
    assert machine.lacking() == ""


def test_a_job_without_an_output_directory_lacks_nothing(first):
    first.save("a.pt")
    warnings = []
    files = OutputFiles("", first.since + 1, warnings.append)
    files.receive(first.listing_as_writer())
    files.warn_of_lost()
    assert not warnings
