"""Each act fits the program that serves it on the host, and keeps its arguments to itself."""

from __future__ import annotations

import ast
from functools import cache
from types import ModuleType
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from zkprov import resources
from zkprov.hosts.acts import backup, container, files, server
from zkprov.hosts.container.transport import ContainerTransport
from zkprov.hosts.ssh.transport import SshTransport
from zkprov.hosts.transport import Act, FenceHolder, HostCommand
from zkprov.model.container.spec import ContainerSpec, Mount
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import Verb, manual_step
from zkprov.remote.problem import Command, Problem
from zkprov.remote.server.host_actions import FENCED

HOLDER = FenceHolder("r1", 2)
HOST = InventoryHost("zk1", "zk1")
ONLY_FOR_CONTAINERS = {"recreates"}


def acts_in(*modules: ModuleType) -> list[type[Act[Any]]]:
    """Those that a program serves. A class with subclasses only has what they share."""
    classes = {value for module in modules for value in vars(module).values() if isinstance(value, type)}
    acts = [act for act in classes if issubclass(act, Act) and not act.__subclasses__() and act is not server.Reboot]
    return sorted(acts, key=lambda act: act.__name__)


def example_of(act: type[Act[Any]]) -> Act[Any]:
    values = {"holder": HOLDER, "files": {}, "folders": []}
    return act(**{name: values.get(name, "c4nary") for name in act.__struct_fields__})


def sent_for(act: Act[Any], *, in_container: bool) -> tuple[str, dict[str, Any]]:
    """The program and the arguments that the connection gets."""
    connections = Mock(**{"run.return_value": {"problem": "unhealthy"}})
    transport = SshTransport(HOST, connections, Mock())
    if in_container:
        host = msgspec.structs.replace(HOST, container_name="zk", compose_files=("/srv/compose.yml",))
        transport = ContainerTransport(
            host, connections, Mock(), lambda: ContainerSpec("zk", mounts=(Mount("/", "/"),))
        )
    with pytest.raises(NotHealthyError):
        transport.perform(act)
    _, text, arguments = connections.run.call_args.args
    return resources.program_name(text), arguments


def is_arguments(node: ast.expr) -> bool:
    return ast.unparse(node).endswith(("arguments", "request"))


def keys_read(tree: ast.AST) -> tuple[set[str], set[str]]:
    """The keys of the arguments that the code needs, and those that it takes if they are there."""
    needed = set()
    optional = set()
    for node in ast.walk(tree):
        match node:
            case ast.Subscript(value, ast.Constant(key), ast.Load()) if is_arguments(value):
                needed.add(key)
            case ast.Call(ast.Attribute(value, "get"), [ast.Constant(key), *_]) if is_arguments(value):
                optional.add(key)
    return needed, optional


@cache
def code_of(program: str, *, with_imports: bool) -> ast.Module:
    main = resources.PROGRAMS[program]
    modules = resources.needed_modules(main) if with_imports else [main]
    return ast.parse("\n".join(map(resources.module_text, modules)))


def function_for(program: str, tag: str) -> ast.AST | None:
    """The function or the expression that the program's table of acts has for `tag`."""
    own_nodes = list(ast.walk(code_of(program, with_imports=False)))
    nodes = [*code_of(program, with_imports=True).body, *own_nodes]
    functions = {node.name: node for node in nodes if isinstance(node, ast.FunctionDef)}
    for table in (node for node in own_nodes if isinstance(node, ast.Dict)):
        for key, value in zip(table.keys, table.values, strict=True):
            if isinstance(key, ast.Constant) and key.value == tag:
                return functions.get(ast.unparse(value).removeprefix("self."), value)
    return None


ON_HOSTS = [(act, False) for act in acts_in(files, server, backup)]
IN_CONTAINERS = [
    (act, True) for act in acts_in(container, server) if issubclass(act, container.ContainerAct | server.ServiceAct)
]
PROGRAMS_WITH_TABLE = {"host_actions", "container_actions", "backup", "disk_files", "layout"}


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "in_container"), ON_HOSTS + IN_CONTAINERS)
def test_an_act_fits_the_function_that_serves_it(kind: type[Act[Any]], in_container: bool) -> None:
    act = example_of(kind)
    program, arguments = sent_for(act, in_container=in_container)
    needed, optional = keys_read(code_of(program, with_imports=True))
    fields = set(act.arguments()) - {"act", *HOLDER._fields}
    assert fields - needed - optional <= (set() if in_container else ONLY_FOR_CONTAINERS)

    if program in PROGRAMS_WITH_TABLE:
        function = function_for(program, act.tag)
        assert function is not None
        assert keys_read(function)[0] <= set(arguments)


@pytest.mark.parametrize("program", sorted({act.program for act, _ in ON_HOSTS}))
def test_a_program_needs_no_argument_that_none_of_its_acts_has(program: str) -> None:
    acts = [example_of(act) for act, _ in ON_HOSTS if act.program == program]
    calls = [sent_for(act, in_container=in_container) for act in acts for in_container in (False, True)]
    sent = {key for name, arguments in calls if name == program for key in arguments}
    assert keys_read(code_of(program, with_imports=False))[0] <= sent


def test_an_act_needs_a_holder_if_the_host_checks_the_fence() -> None:
    changes = [act for act in acts_in(files) if issubclass(act, files.FileChange)]
    assert {example_of(act).tag for act in (*changes, server.EnableAfterRepair)} == FENCED


@pytest.mark.parametrize("kind", acts_in(files, server, backup, container))
def test_the_repr_of_an_act_has_no_argument(kind: type[Act[Any]]) -> None:
    assert f"{example_of(kind)} {example_of(kind)!r}" == f"{kind.__name__}(…) {kind.__name__}(…)"


def test_a_holder_and_bytes_are_sent_as_the_host_takes_them() -> None:
    arguments = server.Configure(HOLDER, {"myid": b"4\n"}).arguments()
    assert arguments == {"act": "configure", "run": "r1", "attempt": 2, "files": {"myid": "NAo="}}


@pytest.mark.parametrize("reply", [[], {"ok": None}, {"ok": {"size": "large"}}])
def test_a_result_of_another_type_is_an_error_of_the_host(reply: object) -> None:
    with pytest.raises(NotHealthyError, match="zk1: copy: unexpected answer"):
        backup.CopyBackup("first", "r1", data=False).result_in(reply, "zk1")


def test_a_problem_becomes_the_error_of_its_kind() -> None:
    with pytest.raises(BusyError, match="run r0 is unfinished"):
        files.TakeFence(HOLDER).result_in({"problem": "busy", "text": "run r0 is unfinished"}, "zk1")


def test_the_commands_of_a_problem_become_suggestions() -> None:
    problem = Problem("unhealthy", "too old", "mv 'a  b' c", [Command("upgrade", "does it", to="3.9; reboot")])
    with pytest.raises(NotHealthyError) as caught:
        files.HasData().result_in(problem.as_reply(), "zk1")
    assert caught.value.next == (manual_step("mv 'a  b' c"), Verb.UPGRADE.suggest(to="3.9; reboot", purpose="does it"))


def test_each_command_that_a_host_suggests_exists() -> None:
    sources = (file.read_text() for file in (resources.PACKAGE / "remote").rglob("*.py"))
    calls = [node for source in sources for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call)]
    commands = [call for call in calls if ast.unparse(call.func) == "Command"]
    assert commands
    for call in commands:
        options = {keyword.arg: "value" for keyword in call.keywords}
        msgspec.convert(vars(Command(ast.literal_eval(call.args[0]), **options)), HostCommand)
