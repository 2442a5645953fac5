"""Each suggested command is made by `Verb`, and exists with its options.

A command within a sentence would not get the options that select the ensemble, so no advice has one there.
"""

from __future__ import annotations

import ast
import random
import re
from pathlib import Path

import click
import pytest

import zkprov
from zkprov.cli import COMMANDS
from zkprov.cli import zkprov as root_command
from zkprov.model.suggestion import ABORT, RESUME, Suggestion, Verb, inventory_edit, manual_step, options_text
from zkprov.model.text.shell import WITHHELD
from zkprov.model.ways_on import ways_on
from zkprov.stored.advice import read_suggestion

COMMAND = re.compile(rf"""(?:^f?['"]|: )zkprov (?:{"|".join(COMMANDS)})\b""")


def sentence_in(node: ast.AST) -> ast.AST | None:
    match node:
        case (
            ast.keyword(arg="purpose" | "remedy" | "if_failed" | "if_unknown")
            | ast.Assign(targets=[ast.Name("remedy")])
        ):
            return node.value
        case ast.Call(func=ast.Name("manual_step" | "inventory_edit" | "step_then" | "only_if"), args=[text, *_]):
            return text
        case ast.Call(func=ast.Name("Suggestion"), args=[_, purpose]):
            return purpose
    return None


def sentences_with_commands(source: str) -> list[str]:
    sentences = map(sentence_in, ast.walk(ast.parse(source)))
    texts = (ast.unparse(node) for node in sentences if isinstance(node, ast.Constant | ast.JoinedStr))
    return [text for text in texts if COMMAND.search(text)]


@pytest.mark.parametrize("source", ['f(remedy="zkprov status")', 'manual_step(f"start {x}, then: zkprov resume")'])
def test_finds_a_command_in_a_sentence(source: str) -> None:
    assert sentences_with_commands(source)


def test_no_advice_has_a_command_in_a_sentence() -> None:
    package = Path(zkprov.__file__).parent
    sources = (file.read_text() for file in package.rglob("*.py"))
    assert [text for source in sources if "zkprov " in source for text in sentences_with_commands(source)] == []


def click_command(words: list[str]) -> click.Command:
    command = root_command
    for word in words:
        command = command.get_command(click.Context(command), word)
        assert command is not None, words
    return command


@pytest.mark.parametrize("verb", Verb)
def test_each_verb_is_a_command_and_is_read_back(verb: Verb) -> None:
    click_command(verb.split())
    assert read_suggestion(verb.suggest("zk1", purpose="why").line()).verb is verb


def test_suggested_commands_have_their_options() -> None:
    sources = (file.read_text() for file in Path(zkprov.__file__).parent.rglob("*.py"))
    calls = 0
    for node in (node for source in sources if "Verb." in source for node in ast.walk(ast.parse(source))):
        match node:
            case ast.Call(ast.Attribute(ast.Attribute(ast.Name("Verb"), name), "suggest" | "command"), _, keywords):
                if Verb[name] is Verb.PLAN:
                    continue  # its options depend on the change
                command = click_command(Verb[name].split())
                known = {word for param in command.get_params(click.Context(command)) for word in param.opts}
                used = {
                    options_text({one.arg.rstrip("_"): True}) for one in keywords if one.arg not in (None, "purpose")
                }
                assert used <= known, ast.unparse(node)
                calls += 1
    assert calls > 300


def test_only_readers_of_documents_parse_advice():
    package = Path(zkprov.__file__).parent
    reads = re.compile(r"\bread_(suggestion|command|with_advice)\b")
    assert {str(file.relative_to(package)) for file in package.rglob("*.py") if reads.search(file.read_text())} == {
        "stored/advice.py",
        "cli/runs/runs_here.py",  # the journal
        "reports/run/reader.py",
        "engine/child_process.py",  # the JSON of a child process
        "operations/fleet/change.py",
        "runbooks/commands.py",
    }


@pytest.mark.parametrize("seed", range(50))
def test_a_stored_command_is_read_back_as_the_same_value(seed):
    draw = random.Random(seed)
    values = ["zk1", "a b", "a    b", "it's", "$(id)", "k=v", "ü", "#"]
    options = {
        "only": draw.choice(values),
        "i": draw.sample(values, 2),
        "reason": draw.choice(["-x", ...]),
        "yes": True,
    }
    chosen = dict(draw.sample(sorted(options.items()), draw.randint(0, 4)))
    made = draw.choice(list(Verb)).suggest(*draw.sample(values, draw.randint(0, 2)), purpose="why", **chosen)
    assert read_suggestion(made.line()) == made


@pytest.mark.parametrize(
    ("made", "text"),
    [
        (Verb.RESTART.command(only="zk1", config=True, reboot=False), "zkprov restart --only zk1 --config"),
        (Verb.HEAL.command(fenced=["a", "b"], reason=...), "zkprov heal --fenced a --fenced b --reason …"),
        (Verb.ADD_NODE.command(["zk4", "a b"]), "zkprov add-node zk4 'a b'"),
        (Verb.PAUSE.command(reason="-x"), "zkprov pause --reason=-x"),
        (Verb.ADD_NODE.command("zk4", wait=True).as_plan().with_options(E="a"), "zkprov plan add-node zk4 --wait -E a"),
        (
            Verb.STATUS.command()._replace(folder="/a b", variables=(("A", "b c"),)),
            "cd '/a b' && A='b c' zkprov status",
        ),
        (Verb.REMOVE_NODE.command("--yes"), WITHHELD),
        (Verb.REMOVE_NODE.command("--yes").with_options(wait=True), WITHHELD),
        (Verb.RESTART.command(only="zk1\nzk2"), WITHHELD),
    ],
)
def test_verb_makes_the_text(made, text) -> None:
    assert str(made) == text


FIX = manual_step("fix it")
HEAL = Verb.HEAL.suggest()
RECOVER = Verb.RECOVER.suggest()


@pytest.mark.parametrize(
    ("first", "is_outdated", "commands"),
    [
        ([FIX], False, [RESUME, ABORT]),
        ([FIX, RESUME], False, [RESUME, ABORT]),
        ([FIX], True, [ABORT, HEAL]),
        ([HEAL], False, [ABORT, HEAL]),
        ([inventory_edit("correct the id"), RESUME], False, [ABORT]),
        ([RECOVER], False, [ABORT, RECOVER]),
    ],
)
def test_ways_on_has_no_refused_command(first: list[Suggestion], is_outdated: bool, commands: list[Suggestion]) -> None:
    ways = ways_on(first, new_plan=HEAL, is_outdated=is_outdated)
    assert [way.text for way in ways if way.text] == [wanted.text for wanted in commands]


def test_a_rebuild_needs_no_abort_of_a_run_in_the_ledger() -> None:
    assert [way.verb for way in ways_on([RECOVER]) if way.text] == [Verb.RECOVER, Verb.RESUME]
