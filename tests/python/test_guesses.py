# SPDX-License-Identifier: Apache-2.0
"""What the package guesses about a script, and the arguments that override it."""

import json
import textwrap
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch
from fake_worker import Group, Worker, together
from test_loader import ahead
from test_loader import join as join_to_train
from test_pacing import Linear, changing
from torch.optim import lr_scheduler

import gossipgrad
from gossipgrad._adapter import member
from gossipgrad._protocol.link import SocketLink
from gossipgrad._session.old_files import OldFiles
from gossipgrad._session.session import Session


def join(worker=gossipgrad, kind=torch.optim.SGD, **overrides):
    torch.manual_seed(0)
    model = torch.nn.Linear(8, 8, bias=False)
    optimizer = kind(model.parameters(), 1.0)
    return worker.join(model, optimizer, **overrides), model, optimizer


def successor():
    """Rank 1, which becomes rank 0 in step 2."""
    return Worker(rank=1, size=2, on={2: lambda worker: setattr(worker, "rank", 0)})


KEEPS_ITS_RANK = {
    "copy": "main = JOB.rank == 0\nfor _ in JOB.steps(4): pass",
    "comment": "main = JOB.rank == 0\nfor _ in JOB.steps(4): 'job.rank, job.is_writer'",
    "arguments": """
        class args: rank = JOB.rank
        def validate(args): return args.rank == 0 and args.verbose
        for _ in JOB.steps(4): args.rank""",
    "attribute": """
        class Trainer:
            def __init__(self): self.is_writer = JOB.is_writer
            def save(self): return self.is_writer and self.path
        Trainer.path = ""
        trainer = Trainer()
        for _ in JOB.steps(4): trainer.save()""",
    "layer": """
        class LowRank:
            def forward(self): return self.scale if self.rank > 0 else 0
        def build(config): return dict(width=config.rank, bias=False)
        main = JOB.is_writer
        for _ in JOB.steps(4): pass""",
}
READS_IT_AGAIN = {
    "in the loop": "def main(): return JOB.rank\nmain()\nfor _ in JOB.steps(4): main()",
    "after the loop": "JOB.rank\nfor _ in JOB.steps(4): pass\nJOB.rank",
    "local variable": """
        def train(other, JOB):
            JOB.is_writer
            for _ in JOB.steps(4): pass
            other, JOB.rank
        train(None, globals().pop("JOB"))""",
    "parameter": "def save(it): return it.is_writer\nJOB.rank\nfor _ in JOB.steps(4): pass\nsave(JOB)",
    "rank of a parameter": "def save(it): return it.rank == 0\nJOB.rank\nfor _ in JOB.steps(4): pass\nsave(JOB)",
    "method": """
        class Trainer:
            def save(self): return self.JOB.rank == 0
        trainer = Trainer()
        trainer.JOB = JOB
        JOB.rank
        for _ in JOB.steps(4): pass
        trainer.save()""",
    "beside a copy": """
        class args: rank = JOB.rank
        def save(it):
            if it.rank: return
        for _ in JOB.steps(4): pass
        save(JOB)""",
    "dictionary": "held = {'a': JOB}\nJOB.rank\nfor _ in JOB.steps(4): pass\nheld['a'].is_writer",
    "named tuple": """
        import collections
        held = collections.namedtuple("Held", "a")(JOB)
        JOB.rank
        for _ in JOB.steps(4): pass
        held.a.is_writer""",
    "on_writer": "JOB.rank\nJOB.on_writer(list)\nfor _ in JOB.steps(4): pass",
}


@pytest.mark.parametrize("name", ["job", "run"])
@pytest.mark.parametrize("case", [*KEEPS_ITS_RANK, *READS_IT_AGAIN])
def test_a_restart_depends_on_what_the_script_reads_and_not_on_its_names(case, name, recwarn):
    source, causes = textwrap.dedent({**KEEPS_ITS_RANK, **READS_IT_AGAIN}[case]).replace("JOB", name), []
    with successor() as worker:
        variables = {name: join(worker)[0]}
        variables[name]._session.succession.restart = causes.append
        code = compile(source, f"{case} {name}.py", "exec")
        with ThreadPoolExecutor(1) as pool:  # so that the script is the only one on its stack
            pool.submit(exec, code, variables).result()
    assert bool(causes) == (case in KEEPS_ITS_RANK)
    assert bool(recwarn) == (case not in ("in the loop", "on_writer"))  # that rank 0's work in the loop was not done


@pytest.mark.parametrize(("rank", "on", "expected"), [(0, {}, ["set-up"]), (1, {}, []), (1, None, [2])])
def test_on_writer_runs_once_where_the_writer_is(rank, on, expected):
    with Worker(rank, 2) if on is not None else successor() as worker:
        job, calls, started = join(worker)[0], [], False
        job.on_writer(lambda: calls.append(job.step if started else "set-up"))
        started = True
        list(job.steps(4))
        job.finish()
    assert calls == expected


def after_restart(path, old, set_up, loop="", close=False, rewind=False):
    path.write_text(old)
    files = OldFiles()
    files.begin_set_up()
    try:
        file = open(path, "w")  # noqa: SIM115  # as scripts do
        file.write(set_up)
        if close:
            file.close()
    finally:
        files.end_set_up()
    files.continue_logs()
    for line in loop if rewind else loop.splitlines(keepends=True):
        if rewind:
            file.seek(0)
        file.write(line)
        files.continue_logs()
    file.close()
    files.continue_logs(appends=0)  # as at the exit
    return path.read_text()


@pytest.mark.parametrize("close", [False, True])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('{"started": 1}', '{"started": 2}'),
        ('{"started": 1}\n', '{"started": 2}\n'),
        (json.dumps({"started": 1, "best": 3}, indent=1), json.dumps({"started": 2}, indent=1)),
        ("started: 1\nbest: 3\n", "started: 2\n"),
        ("10", "1"),
    ],
)
def test_a_rewritten_document_is_what_the_successor_wrote(tmp_path, old, new, close):
    assert after_restart(tmp_path / "file", old, new, close=close) == new


@pytest.mark.parametrize("end", ["", "\n"])
@pytest.mark.parametrize("indent", [None, 1])
def test_a_json_file_that_is_opened_early_and_written_late_is_one_document(tmp_path, indent, end):
    old, new = (json.dumps({"best": best}, indent=indent) + end for best in (1, 2))
    assert after_restart(tmp_path / "file", old, "", new) == new


@pytest.mark.parametrize(("set_up", "text"), [("", '{"step": %d}\n'), ("rate: 1\n", "rate: 1\nstep: %d\n")])
def test_a_file_that_the_loop_writes_over_is_no_log(tmp_path, set_up, text):
    assert after_restart(tmp_path / "file", text % 100, set_up, [text % 7, text % 8], rewind=True) == text % 8


@pytest.mark.parametrize(
    ("old", "set_up", "expected"),
    [
        ("epoch\n", "epoch\n", "epoch\n1\n2\n"),
        ("epoch\n0\n", "epoch\n", "epoch\n0\n1\n2\n"),
        ('{"epoch": 0}\n', "", '{"epoch": 0}\n1\n2\n'),
        ("began at 9\n0\n", "began at 10\n", "began at 9\n0\nbegan at 10\n1\n2\n"),
        ("first: 0 ", "second: ", "first: 0 second: 1\n2\n"),
    ],
)
def test_a_log_continues(tmp_path, old, set_up, expected):
    assert after_restart(tmp_path / "log", old, set_up, "1\n2\n") == expected
    assert not (tmp_path / "log.old").exists()


def test_lines_that_a_rewrite_drops_are_kept_beside_it(tmp_path):
    after_restart(tmp_path / "log", "began at 9\n0\n", "began at 10\n", close=True)
    assert (tmp_path / "log.old").read_text() == "began at 9\n0\n"


@pytest.mark.parametrize("sync", ["none", "gradients"])
@pytest.mark.parametrize("depth", [1, 10])
def test_a_declared_prefetcher_trains_as_the_bare_loader(depth, sync):
    def run(worker, depth):
        job, train = join_to_train(worker)
        loader = job.loader(range(48), 2, epochs=2, shuffle=False, prefetched=depth)
        seen = [(job.step, batch.tolist(), train(batch)) for _ in range(2) for batch in ahead(loader, depth)]
        job.finish()
        return seen

    assert together(lambda worker: run(worker, depth), sync) == together(lambda worker: run(worker, 0), sync)


@pytest.mark.parametrize(("prefetched", "steps"), [(None, [0, 1, 2]), (0, [1, 2, 3])])
def test_a_wrapper_that_drops_a_batch_can_say_that_it_holds_none(prefetched, steps):
    def without_first(batches):
        yield from (batch for index, batch in enumerate(batches) if index)

    with Worker() as worker:
        job, train = join_to_train(worker)
        batches = without_first(job.loader(range(4), prefetched=prefetched))
        assert [(job.step, train(batch))[0] for batch in batches] == steps


@pytest.mark.parametrize(
    ("caller", "cap_at_len", "batches"),
    [("script", None, [5, 3]), ("script", False, [8]), ("tqdm.std", None, [8]), ("tqdm.std", True, [5, 3])],
)
def test_who_asks_for_the_length_decides_unless_the_script_does(caller, cap_at_len, batches):
    length = eval("lambda loader: len(loader)", {"__name__": caller})
    with Worker(size=2, on={2: lambda worker: worker.new_view(1)}) as worker:
        job = join(worker)[0]
        loader = job.loader(range(10), cap_at_len=cap_at_len)
        assert [length(loader) and len([None for _ in loader]) for _ in job.epochs()] == batches


STEPS_WITH_A_JOIN = 12 + 108 // 2  # Of 120 that were planned.


class Detached(Linear):
    """It holds no optimizer, and sums something up as a meter does."""

    def __init__(self, _):
        self.count, self.total = 0, 0.5

    def step(self):
        self.count, self.total = self.count + 1, self.total + 0.25


@pytest.mark.parametrize(
    ("make", "pace", "count"),
    [
        (Linear, None, 120),
        (Linear, False, STEPS_WITH_A_JOIN),
        (Detached, None, STEPS_WITH_A_JOIN),
        (Detached, True, 120),
        (lambda optimizer: lr_scheduler.StepLR(optimizer, 5), None, 120),
        (lambda optimizer: lr_scheduler.StepLR(optimizer, 5), False, STEPS_WITH_A_JOIN),
    ],
)
def test_pace_says_what_is_a_schedule(make, pace, count, recwarn):
    with changing("join", 12) as worker:
        job, _, optimizer = join(worker)
        job.track(schedule := make(optimizer), pace=pace)
        for _ in job.loader(range(120)):
            optimizer.step()
            schedule.step()
    assert (vars(schedule).get("count") or schedule.last_epoch, len(recwarn)) == (count, 0)


@pytest.mark.parametrize(("pace", "count"), [(None, 120), (False, STEPS_WITH_A_JOIN)])
def test_an_adapters_pace_applies_to_its_schedulers(monkeypatch, pace, count):
    with changing("join", 12) as worker:
        monkeypatch.setattr(member.world, "session", Session(SocketLink(worker.script_socket)), raising=False)
        adapter, model = member.Member(pace, {}), torch.nn.Linear(1, 1)
        schedule = Linear(optimizer := torch.optim.SGD(model.parameters()))
        adapter.adopt(model, [optimizer], [schedule, None], [schedule])
        for _ in gossipgrad.Job(member.world.session).loader(range(120)):
            schedule.step()
    assert schedule.count == count


def test_a_cosine_without_pace_is_not_held_at_its_end(recwarn):
    with Worker(size=2, on={2: lambda worker: worker.new_view(1)}) as worker:
        job, _, optimizer = join(worker)
        job.track(schedule := lr_scheduler.CosineAnnealingLR(optimizer, 10), pace=False)
        for _ in job.loader(range(20)):
            optimizer.step()
            schedule.step()
    assert (schedule.last_epoch, len(recwarn)) == (18, 0)


@pytest.mark.parametrize("dtype", [torch.float32, torch.bfloat16])
@pytest.mark.parametrize(("keys", "moved"), [(None, ["near", "exact"]), ([], []), (["far", "exact"],) * 2])
def test_weight_copies_names_the_state_that_moves_with_the_mixing(keys, moved, dtype, recwarn):
    with Worker(on={2: lambda worker: worker.weights.add_(1)}, group=Group(1)) as worker:
        job, model, optimizer = join(worker, weight_copies=keys)
        first = model.to(dtype).weight.detach().float().clone()
        before = {"near": first + 0.01, "far": first / 10, "exact": first}
        state = optimizer.state[model.weight] = {key: value.clone() for key, value in before.items()}
        list(job.steps(4))
    torch.testing.assert_close(state, {key: value + (key in moved) for key, value in before.items()})
    assert not recwarn


def test_a_key_of_weight_copies_that_no_state_has_is_named():
    with pytest.warns(match="weight_copies names 'slow', but no optimizer"):
        list(join(weight_copies=["slow"])[0].steps(2))


def test_without_its_correction_adam_is_torchs():
    def trained(worker, **overrides):
        job, model, optimizer = join(worker, torch.optim.Adam, **overrides)
        for step in job.steps(6):
            model.weight.grad = torch.full((8, 8), step - 2.5)
            optimizer.step()
        return model.weight.detach().clone()

    with Worker(size=4, matched=4) as corrected, Worker(size=4, matched=4) as plain:
        assert trained(plain, adam_correction=False).equal(trained(gossipgrad))
        assert not trained(corrected).equal(trained(gossipgrad))


@pytest.mark.parametrize(("keep_zeros", "value"), [(True, 0), (False, 2**-30)])
def test_keep_zeros_decides_on_the_residue_of_the_final_average(keep_zeros, value):
    with Worker(size=2, on={"done": lambda worker: worker.weights.add_(2**-30)}) as worker:
        job, model, _ = join(worker, keep_zeros=keep_zeros)
        model.weight.data[0] = 0
        list(job.steps(2))
    assert model.weight[0].tolist() == [value] * 8


@pytest.mark.parametrize(
    ("misuse", "cause"),
    [
        (lambda: join(adam_correction="no"), "adam_correction must be True or False, not 'no'"),
        (lambda: join(keep_zeros=None), "keep_zeros must be True or False"),
        (lambda: join(weight_copies="slow"), "a list of keys of optimizer.state, not 'slow'"),
        (lambda: join(weight_copies=[1]), "a list of keys"),
        (lambda: member.Member("no", {}), "pace must be None, True or False"),
        (lambda: join()[0].on_writer(None), "takes a function"),
        (lambda: join()[0].track(torch.nn.ReLU(), pace=1), "pace must be None, True or False"),
        (lambda: join()[0].loader(range(3), prefetched=-1), "prefetched must be an int of at least 0"),
        (lambda: join()[0].loader(range(3), prefetched=True), "prefetched must be an int"),
        (lambda: join()[0].loader(range(3), cap_at_len="yes"), "cap_at_len must be None, True or False"),
    ],
)
def test_a_bad_override_is_refused(misuse, cause):
    with pytest.raises(gossipgrad.UsageError, match=cause):
        misuse()


def test_an_adapter_names_an_unknown_keyword():
    with pytest.raises(gossipgrad.UsageError, match=r"adam_corection=.*adam_correction"):
        member.Member(None, {"adam_corection": False})
