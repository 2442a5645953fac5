"""Follows the commands of a script, and the scripts that it starts."""

from __future__ import annotations

import contextlib
import posixpath
import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from zkprov.model.container.script import conditions, patterns, tree
from zkprov.model.container.script.arithmetic import calculate
from zkprov.model.container.script.parser import parse
from zkprov.model.container.script.programs import run_program
from zkprov.model.container.script.shell import Shell, Status
from zkprov.model.container.script.unknown import NotUnderstood, is_unknown, known, unknown
from zkprov.model.container.script.words import Words

ImageProgram = Callable[[Shell, list[str]], list[str] | None]
"""Applies a command if it is a program of the image. Returns the command that follows from it; None for other programs."""

_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)(\+?)=(.*)", re.DOTALL)
_DECLARATIONS = ("export", "readonly", "declare", "typeset", "local")
_SHELLS = ("sh", "bash", "dash", "ash")
_WRAPPERS = {"tini": 0, "dumb-init": 0, "nohup": 0, "gosu": 1, "su-exec": 1}
"""Programs that only start another → how many arguments come before that one."""


class Exit(Exception):
    """The shell ends. `status`: whether it succeeds."""

    def __init__(self, status: Status) -> None:
        self.status = status


class _Return(Exit):
    pass


class _Break(Exception):
    pass


class _Continue(Exception):
    pass


class Interpreter:
    """One shell at work. Its methods raise `NotUnderstood` and `Exit`, and all that `image_program` raises."""

    def __init__(self, shell: Shell, image_program: ImageProgram) -> None:
        self._shell = shell
        self._image_program = image_program
        self._words = Words(shell, self._output_of)
        self._locals: list[dict[str, str | None]] = []
        """For each function that runs: its local variables → their values outside."""

    # -- other shells

    def _in(self, shell: Shell, node: tree.Node) -> Status:
        try:
            return Interpreter(shell, self._image_program).follow(node)
        except Exit as end:
            return end.status
        except (_Break, _Continue):
            raise NotUnderstood("its start script leaves a loop from a subshell") from None

    def _output_of(self, script: str) -> str:
        subshell = replace(self._shell.subshell(), output=[])
        if file := re.fullmatch(r"\s*<(.*)", script):
            script = f"cat {file[1]}"
        self._in(subshell, parse(script))
        return "".join(subshell.output)

    # -- the parts of a script

    def follow(self, node: tree.Node) -> Status:  # noqa: C901, PLR0911, PLR0912 - one case for each kind of node
        self._shell.attempt.count_step()
        match node:
            case tree.Command(words):
                return self._command(words)
            case tree.Redirected():
                return self._redirected(node)
            case tree.Block(parts, is_subshell=True):
                return self._in(self._shell.subshell(), tree.Block(parts))
            case tree.Block(parts):
                statuses = [self.follow(part) for part in parts]
                return statuses[-1] if statuses else True
            case tree.Pipeline(parts):
                return self._pipeline(parts)
            case tree.If(test, then, otherwise):
                holds = self._shell.attempt.decide(self.follow(test))
                branch = then if holds else otherwise
                return holds if branch is None else self.follow(branch)
            case tree.Not(body):
                return conditions.negated(self.follow(body))
            case tree.While():
                return self._while(node)
            case tree.For():
                return self._for(node)
            case tree.Case():
                return self._case(node)
            case tree.Function(name, body):
                self._shell.functions[name] = body
                return True
            case tree.Condition(words):
                return conditions.of_condition(self._shell, self._words, words)
            case tree.Arithmetic(text):
                value = calculate(self._shell, self._words.text(text))
                return None if is_unknown(value) else value != "0"

    def _pipeline(self, parts: Sequence[tree.Node]) -> Status:
        text = self._shell.input
        status: Status = None
        for part in parts:
            subshell = replace(self._shell.subshell(), input=text, output=[])
            status = self._in(subshell, part)
            text = "".join(subshell.output)
        self._shell.output.append(text)
        return status

    def _redirected(self, node: tree.Redirected) -> Status:
        shell = self._shell
        if node.body == tree.Command(("exec",)):
            return True  # it moves only the script's own messages
        former_input = shell.input
        former_output = shell.output
        path = None
        for redirect in node.redirects:
            if "<" in redirect.operator:
                shell.input = self._input_of(redirect)
            elif not redirect.operator.startswith("2"):
                path = self._open_output(redirect)
                shell.output = []
        try:
            return self.follow(node.body)
        finally:
            if path is not None:
                shell.files.append(path, "".join(shell.output))
            shell.input = former_input
            shell.output = former_output

    def _input_of(self, redirect: tree.Redirect) -> str:
        if redirect.operator == "<<":
            return redirect.target if redirect.is_literal else self._words.document(redirect.target)
        text = self._words.text(redirect.target)
        if redirect.operator == "<<<":
            return f"{text}\n"
        return self._shell.files.read(known(self._shell.path(text))) or ""

    def _open_output(self, redirect: tree.Redirect) -> str | None:
        """The file that gets the output; None if that is a stream."""
        target = self._words.text(redirect.target)
        if redirect.operator in (">&", "1>&") and target in ("1", "2"):
            return None
        if redirect.operator not in (">", "1>", ">>", "1>>", "&>", "&>>"):
            raise NotUnderstood("its start script redirects output in a way that zkprov does not know")
        path = self._shell.path(target)
        if not redirect.operator.endswith(">>"):
            self._shell.files.write(path, "")
        return path

    def _while(self, loop: tree.While) -> Status:
        """A loop that waits for something unknown is followed without a round, and with one."""
        has_waited = False
        with contextlib.suppress(_Break):
            while True:
                status = self.follow(loop.test)
                if status is None and has_waited:
                    break
                has_waited = status is None
                if not self._shell.attempt.decide(status):
                    break
                with contextlib.suppress(_Continue):
                    self.follow(loop.body)
                if loop.after_each is not None:
                    self.follow(loop.after_each)
        return None

    def _for(self, loop: tree.For) -> Status:
        values = self._words.arguments(loop.words)
        with contextlib.suppress(_Break):
            for value in values:
                if "*" in value:
                    raise NotUnderstood("its start script lists files by a pattern")
                self._shell.assign(loop.variable, known(value))
                with contextlib.suppress(_Continue):
                    self.follow(loop.body)
        return None

    def _case(self, node: tree.Case) -> Status:
        text = self._words.text(node.word)
        for words, body in node.branches:
            for word in words:
                pattern = self._words.pattern(word)
                matches = None if is_unknown(text, pattern) else bool(patterns.of_glob(pattern).fullmatch(text))
                if pattern == "*" or self._shell.attempt.decide(matches):
                    return self.follow(body)
        return True

    # -- simple commands

    def _command(self, words: Sequence[str]) -> Status:
        if words and words[0] in _DECLARATIONS:
            return self._declare(words[0], words[1:])
        count = next((at for at, word in enumerate(words) if not _ASSIGNMENT.match(word)), len(words))
        command = self._words.arguments(words[count:])
        if not command:
            for word in words[:count]:
                self._assign(word)
            has_command = any("$(" in word.replace("$((", "") or "`" in word for word in words)
            return None if has_command else True
        if not count:
            return self.run(command)

        with_variables = Interpreter(self._shell.subshell(), self._image_program)
        with_variables._declare("export", words[:count])
        return with_variables.run(command)

    def _assign(self, word: str) -> None:
        if assignment := _ASSIGNMENT.match(word):
            name, appends, text = assignment.groups()
            before = (self._shell.value(name) or "") if appends else ""
            value = unknown(f"the array {name}") if text.startswith("(") else self._words.text(text)
            self._shell.assign(name, before + value)

    def _declare(self, keyword: str, words: Sequence[str]) -> Status:
        for word in words:
            if word in ("-r", "-x", "-a"):
                continue
            name = re.split(r"\+?=", word)[0]
            if not name.isidentifier():
                raise NotUnderstood(f"its start script uses {keyword} in a way that zkprov does not know")
            if keyword in ("local", "declare", "typeset") and self._locals:
                self._locals[-1].setdefault(name, self._shell.variables.get(name))
                if word == name:
                    self._shell.assign(name, "")
            self._assign(word)
            if keyword == "export" or "-x" in words:
                self._shell.exported.add(name)
        return True

    def run(self, command: list[str]) -> Status:
        """Follows a command whose words are expanded."""
        self._shell.attempt.count_step()
        name, *arguments = command
        if name in self._shell.functions:
            return self._call(self._shell.functions[name], arguments)
        builtins: dict[str, Callable[[list[str]], Status]] = {
            "test": lambda arguments: conditions.of_test(self._shell, arguments),
            "[": lambda arguments: conditions.of_test(self._shell, arguments[:-1]),
            "true": lambda _: True,
            ":": lambda _: True,
            "false": lambda _: False,
            "trap": lambda _: True,
            "set": self._set,
            "cd": self._change_folder,
            "unset": self._unset,
            "source": self._source,
            ".": self._source,
        }
        if name in builtins:
            return builtins[name](arguments)
        if name == "exec":
            raise Exit(self.start(arguments) if arguments else True)
        _jump(name, arguments)
        return self.start(command)

    def _call(self, body: tree.Node, arguments: list[str]) -> Status:
        shell = self._shell
        outer_arguments = shell.arguments
        shell.arguments = [outer_arguments[0], *arguments]
        self._locals.append({})
        try:
            return self.follow(body)
        except _Return as end:
            return end.status
        finally:
            shell.arguments = outer_arguments
            for name, value in self._locals.pop().items():
                shell.variables.pop(name, None)
                if value is not None:
                    shell.variables[name] = value

    def _set(self, arguments: list[str]) -> Status:
        """With `-e`, a script may end early. It is followed as if it went on, so that no start is missed."""
        if not all(re.fullmatch(r"[-+][euxvoE]+|errexit|nounset|pipefail|xtrace", word) for word in arguments):
            raise NotUnderstood("its start script uses set in a way that zkprov does not know")
        return True

    def _change_folder(self, arguments: list[str]) -> Status:
        self._shell.assign("PWD", self._shell.path(arguments[0]) if len(arguments) == 1 else unknown("its folder"))
        self._shell.exported.add("PWD")
        return True

    def _unset(self, names: list[str]) -> Status:
        for name in names:
            self._shell.variables.pop(known(name), None)
            self._shell.exported.discard(name)
        return True

    def _source(self, arguments: list[str]) -> Status:
        script = self._shell.files.read(known(self._shell.path("".join(arguments[:1]))))
        if script is None:
            return False
        try:
            return self.follow(parse(known(script)))
        except _Return as end:
            return end.status

    # -- programs

    def start(self, command: list[str]) -> Status:
        """Follows a program: a script in a mount, a program of the image, or an ordinary one."""
        program, *arguments = command
        name = posixpath.basename(program)
        if not is_unknown(program) and self._is_mounted(program):
            return self._start_script(program, arguments)
        if name in _SHELLS:
            return self._start_shell(arguments)
        if name in _WRAPPERS:
            return self._start_wrapped(name, arguments)

        child = self._shell.child(command)
        following = self._image_program(child, command)
        if following is None:
            return run_program(self._shell, known(name), arguments)
        return Interpreter(child, self._image_program).start(following) if following else True

    def _is_mounted(self, program: str) -> bool:
        if not program.startswith(("/", ".")):
            return False
        path = self._shell.path(program)
        return self._shell.attempt.spec.mount_of(path) is not None or path in self._shell.files.written

    def _start_script(self, program: str, arguments: list[str]) -> Status:
        script = known(self._shell.files.read(self._shell.path(program)) or "")
        first_line = script.partition("\n")[0]
        if first_line.startswith("#!") and not re.search(r"\b(ba|da|a)?sh\b", first_line):
            raise NotUnderstood(f"{program} is not a shell script")
        return self._in(self._shell.child([program, *arguments]), parse(script))

    def _start_shell(self, arguments: list[str]) -> Status:
        letters = ""
        while arguments and re.fullmatch(r"-[ceuxvo]+|pipefail", arguments[0]):
            letters += arguments[0]
            arguments = arguments[1:]
        if not arguments or arguments[0].startswith("-"):
            raise NotUnderstood("it starts a shell in a way that zkprov does not know")
        if "c" not in letters:
            return self.start(arguments)
        return self._in(self._shell.child(arguments[1:] or ["sh"]), parse(known(arguments[0])))

    def _start_wrapped(self, wrapper: str, arguments: list[str]) -> Status:
        while arguments and arguments[0].startswith("-"):
            arguments = arguments[1:]
        command = arguments[_WRAPPERS[wrapper] :]
        return self.start(command) if command else False


def _jump(name: str, arguments: list[str]) -> None:
    """Raises the exception for `exit`, `return`, `break` and `continue`."""
    if name in ("exit", "return"):
        status = None if not arguments or is_unknown(*arguments) else arguments[0] == "0"
        raise Exit(status) if name == "exit" else _Return(status)
    if name in ("break", "continue") and not arguments:
        raise _Break if name == "break" else _Continue
