"""The documentation builds in strict mode, is complete, and loads nothing from other hosts."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from tests.support.surveys import healthy
from tools.docs_generator import man_page, variables
from tools.docs_generator.commands import shared_options
from zkprov.checks.health import check_health
from zkprov.cli import zkprov
from zkprov.inventory.variables import VARIABLES
from zkprov.model.release.release import TABLE
from zkprov.plan.plan import FORMAT as PLAN_FORMAT
from zkprov.reports.status.document import status_document
from zkprov.reports.status.monitoring import metrics

ROOT = Path(__file__).resolve().parents[3]


class Page(HTMLParser):
    """`loaded`: what a browser fetches for it; `text`: what a person reads."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.loaded: list[str] = []
        self.text = ""
        self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        if tag == "link" and not {"next", "prev", "canonical"} & {*given.get("rel", "").split()}:
            self.loaded.append(given.get("href", ""))
        self.loaded += [given[name] for name in ("src", "srcset", "data", "poster") if name in given and tag != "a"]

    def handle_data(self, data: str) -> None:
        self.text += data


@pytest.fixture
def site(tmp_path: Path) -> Path:
    command = [sys.executable, "-m", "mkdocs", "build", "--strict", "-q", "--site-dir", str(tmp_path / "site")]
    environment = {**os.environ, "NO_MKDOCS_2_WARNING": "1"}
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return tmp_path / "site"


@pytest.mark.programs
def test_the_built_documentation_is_complete(site: Path) -> None:
    """One test, since building takes seconds."""
    no_page_needs_another_host(site)
    every_command_and_option_has_its_place(site)
    every_variable_has_its_place(site)
    every_problem_of_a_release_has_its_place(site)


def test_the_table_of_formats_has_the_format_of_plans() -> None:
    table = (ROOT / "docs/reference/files.md").read_text()
    assert re.findall(r"^\| plans\b[^|]* \| (\d+) \|", table, re.MULTILINE) == [str(PLAN_FORMAT)]


def page(site: Path, name: str) -> Page:
    return Page((site / name / "index.html").read_text())


def squeezed(text: str) -> str:
    return re.sub(r"\s+", " ", text)


def written_pages() -> list[Path]:
    pages = [path for path in (ROOT / "docs").rglob("*.md") if path.parent.name != "commands"]
    assert pages
    return [*pages, ROOT / "README.md"]


def no_page_needs_another_host(site: Path) -> None:
    pages = list(site.rglob("*.html"))
    assert len(pages) > 50
    for path in pages:
        abroad = [address for address in Page(path.read_text()).loaded if re.match(r"(\w+:)?//", address)]
        assert not abroad, (path, abroad)
    style_sheets = list(site.rglob("*.css"))
    assert style_sheets
    for path in style_sheets:
        assert not re.search(r"(@import|url\()\s*[\"']?(https?:)?//", path.read_text()), path
    assert (site / "search/search_index.json").is_file()


def every_command_and_option_has_its_place(site: Path) -> None:
    overview = page(site, "commands")
    for command in man_page.commands():
        told = page(site, "/".join(("commands", *command.path[:1])))
        assert squeezed(command.usage) in squeezed(told.text), command.name
        for option, text in command.options:
            assert re.findall(r"--[\w-]+", option)[0] in told.text, (command.name, option)
            explained = squeezed(overview.text if (option, text) in shared_options() else told.text)
            assert squeezed(option) in explained, (command.name, option)
            assert squeezed(text.replace("`", "")) in explained, (command.name, option)


def every_variable_has_its_place(site: Path) -> None:
    told = page(site, "reference/variables").text
    assert not [name for name in VARIABLES if name not in told]
    rows = {v.name: v for _, of in variables.variables() for v in of}
    assert rows["zkprov_client_port"].default == "`2181`" and rows["zkprov_enforce_auth"].default == "`false`"
    assert rows["zkprov_key_store"].default == "none" and rows["zkprov_role"].default == "`participant`"
    assert all(row.kind and row.meaning for row in rows.values())


def every_problem_of_a_release_has_its_place(site: Path) -> None:
    told = squeezed(page(site, "reference/releases").text)
    assert not [problem for problem in TABLE.problems if problem.what not in told]


def test_no_variable_is_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(variables.declared, "VARIABLES", VARIABLES | {"zkprov_new"})
    with pytest.raises(KeyError, match="zkprov_new"):
        list(variables.variables())


def test_no_page_names_an_unknown_variable() -> None:
    more = {"zkprov_start", "zkprov_phase", "zkprov_backup_name", "zkprov_host"}  # of plays, and of names cut short
    more.add("zkprov_connect_string")
    more |= {module.stem for module in (ROOT / "playbooks/library").glob("*.py")}
    playbooks = (ROOT / "playbooks/roles/zkprov/defaults/main.yml").read_text()
    zoned = check_health(msgspec.structs.replace(healthy(3).survey, zones={"zk1": "a"}))
    figures = metrics(status_document(zoned), 0.0, selection="-E main").decode()
    more |= set(re.findall(r"^# TYPE (\w+)", figures, re.MULTILINE))
    known = VARIABLES | more | set(re.findall(r"^(zkprov_\w+):", playbooks, re.MULTILINE))
    for path in written_pages():
        named = set(re.findall(r"\bzkprov_[a-z0-9_]*[a-z0-9]\b", path.read_text()))
        if path.name == "upgrading.md":
            named -= {"zkprov_label"}  # it names the replacements of deleted names
        assert named <= known, (path.name, named - known)


@pytest.mark.parametrize("number", range(1, 16))
def test_every_rule_has_its_reason(number: int) -> None:
    section = re.search(
        rf"^## R{number}: [^\n]+\n(.*?)(?=^## |\Z)",
        (ROOT / "docs/reference/rules.md").read_text(),
        re.DOTALL | re.MULTILINE,
    )
    assert section
    text = squeezed(section[1])
    assert re.search(r"\*Why\.\* .{60}", text), "the reason"


def test_commands_that_pages_show_exist() -> None:
    """Of each `zkprov …` in a block or in backticks the words are commands, and the options theirs."""
    known = {
        command.path: {o for option, _ in command.options for o in OPTION.findall(option)}
        for command in man_page.commands()
    }
    seen = 0
    for path in written_pages():
        for line in re.findall(r"(?:^|[`$(| ])zkprov ((?:[a-z-]+|-i|-E)\b[^`#\n]*)", code(path.read_text())):
            words = re.split(r"\s{2,}|[;|&)]", line)[0].split()
            while words[:1] in (["-i"], ["-E"]):
                words = words[2:]
            words = [word.rstrip(":,.") for word in words]
            name = max((tuple(words[:n]) for n in range(3) if tuple(words[:n]) in known), key=len)
            if words and not words[0].startswith("-"):
                assert name, f"{path.name}: zkprov {line}"
            # `plan $CHANGE`: of all that may stand there
            own = known[()].union(*(options for of, options in known.items() if of[: len(name)] == name))
            used = {word for word in words if OPTION.fullmatch(word)}
            assert used <= own, f"{path.name}: zkprov {line}: {used - own}"
            seen += 1
    assert seen > 150


OPTION = re.compile(r"--[a-z][\w-]*")


def test_exit_codes_are_described_alike_everywhere() -> None:
    told = dict(
        re.findall(r"^\| (\d+) \| ([^|]*) \|", (ROOT / "docs/reference/scripting.md").read_text(), re.MULTILINE)
    )
    overview = CliRunner().invoke(zkprov, ["--help"]).output.partition("Exit codes:")[2]
    for number, text in man_page.EXIT_CODES.items():
        if number < 10:
            assert text[:20].lower() == told[str(number)][:20].lower(), number
            assert f"{number} " in overview


def test_every_environment_variable_is_documented() -> None:
    files = [path for path in (ROOT / "zkprov").rglob("*.py") if "remote" not in path.parts]
    read = {name for path in files for name in re.findall(r"\b(?:ZKPROV|XDG)_[A-Z_]+", path.read_text())}
    ours = {
        "ZKPROV_VALUES",
        "ZKPROV_LOG_PIPE",
        "ZKPROV_PARENT",
        "ZKPROV_PLAY",
        "ZKPROV_PLAY_REPORT",
        "ZKPROV_BASE_FOLDER",
        "ZKPROV_HOOK",
        "ZKPROV_HOST",
        "ZKPROV_LAB",
        "ZKPROV_PHASE",
        "ZKPROV_RUN",
    }
    assert read - ours == set(man_page.ENVIRONMENT)


def code(text: str) -> str:
    """Blocks and what stands in backticks, a line each, without comments."""
    blocks = re.findall(r"^```[^\n]*\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    rest = re.sub(r"^```.*?^```", "", text, flags=re.DOTALL | re.MULTILINE)
    return re.sub(r"\s#\s.*", "", "\n".join([*map(without_output, blocks), *re.findall(r"`[^`\n]+`", rest)]))


def without_output(block: str) -> str:
    """Of a block with `$ ` commands, only those, their continuations, and the suggestions after `next`."""
    if not re.search(r"^\$ ", block, re.MULTILINE):
        return block
    command = r"^\$ (?:.*\\\n)*.*"
    suggestion = r"^ *next\b.*(?:\n {6,}\S.*)*"
    return "\n".join(re.findall(f"{command}|{suggestion}", block, re.MULTILINE))


def test_output_is_not_taken_for_a_command() -> None:
    kept = ["$ zkprov status \\", "  --all", "next     bring zk2 back", "         zkprov restart"]
    block = "\n".join([*kept[:2], "no ledger: zkprov never changed it", *kept[2:], "zkprov has ended"])
    assert without_output(block).splitlines() == kept
    assert without_output("zkprov status\n") == "zkprov status\n"
