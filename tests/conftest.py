"""Settings of all tests: one seed, a sample of each matrix, no skips in CI, and isolation from the developer's state."""

from __future__ import annotations

import gc
import json
import os
import random
import signal
import sys
from collections import defaultdict
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from tests.support.drawing import SEED, Matrix, left_out, needs_servers, not_checked, not_quick
from tests.support.pace import VARIABLE, patient, set_pace
from tests.support.server_logs import keep_logs

CI = bool(os.environ.get("CI"))
LIMIT_S = 120.0
"""The default time limit of a test on two idle cores. `tests/suites` waits longer before it treats a job as hung."""
MARKERS = (
    "matrix(keep, of): of the parameters of this test, or of all tests with the same `of`, draw `keep` unless --whole",
    "always: this test is in the sample, although it needs servers",
    "changes(*kinds): this test runs plans of these kinds to their end; each kind needs one such test with `always`",
    "main_changes: `make test` runs this `always` test on real servers, which costs every contributor a minute",
    "guard: this test fails without a guard in zkprov; `make check` has it with every seed, also in a slow file",
    "programs: this test starts programs, such as Ansible, ssh or git; `make check` and `make test` leave it out",
    "slow: this test takes seconds without servers; `make check` and `make test` leave it out",
)
LEFT_OUT = pytest.StashKey[dict[str, str]]()
"""Test → why `--part quick` has left it out."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("zkprov")
    group.addoption("--whole", action="store_true", help="whole matrices and many examples, instead of a sample")
    group.addoption("--part", choices=("check", "quick", "rest"), help="only this part of the sample")
    group.addoption("--seed", type=int, help=f"draws the sample (default: $ZKPROV_SEED, else {SEED})")
    group.addoption("--tally", metavar="FILE", help="append what becomes of each test to FILE, as JSON lines")
    group.addoption("--only", metavar="FILE", help="run only the tests in FILE, which has one on each line")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    for marker in MARKERS:
        config.addinivalue_line("markers", marker)
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        # a background job of a shell ignores SIGINT, and its child processes would inherit that
        signal.signal(signal.SIGINT, signal.default_int_handler)
    # xdist hands the options to its workers, so what is decided here holds in all of them.
    if config.option.seed is None:
        config.option.seed = int(os.environ.get("ZKPROV_SEED") or SEED)
    config.option.whole = config.option.whole or bool(os.environ.get("ZKPROV_WHOLE"))
    if config.option.whole:
        os.environ["ZKPROV_WHOLE"] = "1"
    if config.pluginmanager.has_plugin("hypothesispytest"):
        _set_up_hypothesis(config)
    set_pace()
    if not _is_worker(config):
        config.pluginmanager.register(_OutcomeRecorder(config), "zkprov-outcomes")
    # only CI's own sample, because other seeds and other machines must not fail for a missing marker
    if CI and config.option.part == "quick" and config.option.seed == SEED:
        config.pluginmanager.register(_ProgramWatch(), "zkprov-programs")


def _set_up_hypothesis(config: pytest.Config) -> None:
    from hypothesis import HealthCheck, settings

    slow = [HealthCheck.too_slow]
    settings.register_profile("sample", max_examples=60, deadline=None, print_blob=True, suppress_health_check=slow)
    settings.register_profile("whole", settings.get_profile("sample"), max_examples=2000)
    if not config.option.hypothesis_profile:
        settings.load_profile("whole" if config.option.whole else "sample")
    if config.option.hypothesis_seed is None:
        config.option.hypothesis_seed = config.option.seed


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keeps the sample of the seed, and gives each test a limit for this machine."""
    if config.option.only:
        listed = Path(config.option.only).read_text().splitlines()
        _deselect(config, items, {item.nodeid for item in items}.difference(listed))
    elif not config.option.whole:
        _deselect(config, items, _not_drawn_from_matrices(items, config.option.seed))
        _deselect(config, items, _only_for_whole_runs(items, config))
        _deselect(config, items, _in_other_part(items, config))
    for item in items:
        mark = item.get_closest_marker("timeout")
        item.add_marker(pytest.mark.timeout(patient(mark.args[0] if mark else LIMIT_S)), append=False)


def _not_drawn_from_matrices(items: list[pytest.Item], seed: int) -> set[str]:
    """`of="…"` makes one matrix of several tests."""
    cases = {}
    for item in items:
        if mark := item.get_closest_marker("matrix"):
            name = mark.kwargs.get("of") or item.nodeid.partition("[")[0]
            cases[item.nodeid] = Matrix(name, mark.kwargs["keep"])
    return left_out(cases, seed)


def _only_for_whole_runs(items: list[pytest.Item], config: pytest.Config) -> set[str]:
    """A file that the command line names is never left out."""
    named = {(config.invocation_params.dir / argument.partition("::")[0]).resolve() for argument in config.args}
    optional = [item for item in items if item.path.resolve() not in named and not item.get_closest_marker("always")]
    return {item.nodeid for item in optional if needs_servers(item.nodeid)}


def _in_other_part(items: list[pytest.Item], config: pytest.Config) -> set[str]:
    if config.option.part is None:
        return set()
    markers = {item.nodeid: {mark.name for mark in item.iter_markers()} for item in items}
    if config.option.part == "check":
        return not_checked(markers, config.option.seed)
    rest = not_quick(markers, config.option.seed)
    if config.option.part == "rest":
        return markers.keys() - rest.keys()
    config.stash[LEFT_OUT] = rest
    return set(rest)


def pytest_collection_finish() -> None:
    gc.freeze()  # otherwise each full collection of garbage visits all modules and all tests


def _deselect(config: pytest.Config, items: list[pytest.Item], dropped: set[str]) -> None:
    if dropped:
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in dropped])
        items[:] = [item for item in items if item.nodeid not in dropped]


@pytest.fixture(scope="session", autouse=True)
def isolated_environment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Hides the developer's labs, journals, defaults and CI variables from the tests. The download cache is shared."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        # many tests run the programs for hosts on this machine, in temporary folders
        patch.setattr("zkprov.model.inventory.hosts.LASTING", f"{tmp_path_factory.mktemp('lasting')}/")
        kept = ("ZKPROV_SEED", "ZKPROV_WHOLE", "ZKPROV_TEST_RUN", "ZKPROV_OUTCOMES", VARIABLE)
        for name in list(os.environ):
            if name.startswith(("ZKPROV_", "GITHUB_", "GITLAB_")) and name not in kept:
                patch.delenv(name)
        patch.setenv("ZKPROV_CONFIG", os.devnull)
        yield


@pytest.fixture(autouse=True)
def own_signal_handlers() -> Iterator[None]:
    """Restores the signal handlers after each test, because a command that runs in this process replaces them."""
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    before = [signal.getsignal(number) for number in numbers]
    yield
    for number, handler in zip(numbers, before, strict=True):
        signal.signal(number, handler)


@pytest.fixture
def rng(request: pytest.FixtureRequest) -> random.Random:
    """Random numbers that depend only on the seed and the test's name, not on earlier tests."""
    return random.Random(f"{request.config.option.seed}:{request.node.nodeid}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and hasattr(report.longrepr, "addsection") and (kept := keep_logs(item.nodeid)):
        report.longrepr.addsection("logs of the servers", str(kept))
    return report


def _is_worker(config: pytest.Config) -> bool:
    return hasattr(config, "workerinput")


class _ProgramWatch:
    """A plugin that keeps the quick part quick: a test without servers fails if it starts a program."""

    def __init__(self) -> None:
        self._started: list[str] = []
        sys.addaudithook(self._note)

    def _note(self, event: str, arguments: tuple[object, ...]) -> None:
        if event == "subprocess.Popen":
            self._started.append(str(arguments[0]))

    def pytest_runtest_logstart(self) -> None:
        self._started.clear()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None]:
        yield
        if self._started and not needs_servers(item.nodeid):
            pytest.fail(f"it starts {self._started[0]}, so it needs the marker `programs`", pytrace=False)


class _OutcomeRecorder:
    """A plugin for pytest's main process. It records each outcome, and in CI it reports a skip as a failure."""

    def __init__(self, config: pytest.Config) -> None:
        self.config = config
        self.skipped: list[tuple[str, str]] = []
        self.seconds: defaultdict[str, float] = defaultdict(float)
        self.tally = Path(config.option.tally) if config.option.tally else None

    def pytest_report_header(self) -> str:
        what = "whole matrices" if self.config.option.whole else "a sample of each matrix"
        return f"zkprov: {what}, --seed {self.config.option.seed}"

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        for item in session.items:
            self._record(item.nodeid, "collected")
        for test, why in self.config.stash.get(LEFT_OUT, {}).items():
            self._record(test, "left out", why)

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._record(nodeid, "started")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" or not report.passed:
            self._report(report)
        self.seconds[report.nodeid] += report.duration
        if report.when == "teardown":
            self._record(report.nodeid, "ended", seconds=round(self.seconds.pop(report.nodeid), 3))

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._report(report)

    def _report(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        outcome = str(report.outcome)
        why = ""
        if report.skipped and hasattr(report, "wasxfail"):
            outcome = "passed"
        elif report.skipped:
            why = str(report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr)
            why = why.removeprefix("Skipped: ")
            self.skipped.append((report.nodeid, why))
        elif report.failed:
            why = report.longreprtext  # pytest prints it only at its end, which may be an hour away
        self._record(report.nodeid, outcome, why)

    def _record(self, test: str, outcome: str, why: str = "", **more: float) -> None:
        if self.tally:
            with self.tally.open("a") as file:
                file.write(json.dumps({"test": test, "outcome": outcome, "why": why, **more}) + "\n")

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if CI and self.skipped and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if CI and self.skipped:
            terminalreporter.section("skipped, which CI does not allow", red=True)
            for test, why in self.skipped:
                terminalreporter.line(f"SKIPPED {test}: {why}", red=True)
        terminalreporter.line(f"--seed {self.config.option.seed} repeats this sample")
