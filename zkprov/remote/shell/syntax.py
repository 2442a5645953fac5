"""Parses the text of a shell script into a tree, for `trace.py`. Words keep their quotes.

A node is a tuple that begins with its kind:

    ("command", words)            ("list", nodes)            ("subshell", node)
    ("and", first, second)        ("or", first, second)      ("not", node)
    ("if", test, then, other)     ("for", name, words, body) ("while", body)
    ("case", word, [(patterns, body)])                       ("function", name, body)
"""

import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, List, Tuple

    Node = Tuple[Any, ...]

BLANKS = re.compile(r"(?:[ \t\r]|\\\n)*(?:#.*)?")
OPERATOR = re.compile(r"&&|\|\||;;&?|;&|&>>?|\d*(?:<<<|<<-?|>>|[<>]&|>\||[<>])|[;&|()\n]")
PLAIN = re.compile(r"""[^ \t\r\n;&|()<>'"`$\\]+""")
REDIRECTION = re.compile(r"&>|\d*[<>]")
ARRAY_NAME = re.compile(r"\w+\+?=")
CLOSERS = {"$(": ")", "${": "}", '"': '"', "`": "`", "(": ")"}
ENDS_OF_LIST = ("then", "elif", "else", "fi", "do", "done", "esac", "}", ")", ";;", ";;&", ";&", "")
ENDS_OF_COMMAND = ("\n", ";", "&", "&&", "||", "|", ")", ";;", ";;&", ";&", "")
NO_COMMAND = ("list", [])  # type: Node


class ScriptTooHard(Exception):
    """The script has syntax that this parser does not know, or following it takes too long."""


def opener_at(text: str, at: int) -> str:
    """The quote or expansion that begins at `at`; empty if none does."""
    if text[at : at + 2] in ("$(", "${"):
        return text[at : at + 2]
    return text[at] if text[at] in '"`' else ""


def end_of_quote(text: str, at: int, opener: str) -> int:
    """The position after the quote, bracket or expansion that `opener` begins at `at`."""
    at += len(opener)
    if opener == "'":
        end = text.find("'", at)
        if end >= 0:
            return end + 1
        raise ScriptTooHard("' is not closed")
    while at < len(text):
        if text[at] == CLOSERS[opener]:
            return at + 1
        inner = "" if opener == "`" else opener_at(text, at)
        if opener in ("$(", "(") and text[at] in "'(":
            inner = text[at]
        if inner:
            at = end_of_quote(text, at, inner)
        else:
            at += 2 if text[at] == "\\" else 1
    raise ScriptTooHard(opener + " is not closed")


def end_of_word(text: str, start: int) -> int:
    at = start
    while at < len(text):
        plain = PLAIN.match(text, at)
        opener = "'" if text[at] == "'" else opener_at(text, at)
        if plain:
            at = plain.end()
        elif opener:
            at = end_of_quote(text, at, opener)
        elif text[at] == "(" and ARRAY_NAME.fullmatch(text, start, at):
            at = end_of_quote(text, at, "(")
        elif text[at] in "$\\":
            at += 2 if text[at] == "\\" else 1
        else:
            break
    return at


def shell_tokens(text: str) -> "List[str]":
    """Words and operators, without comments and the bodies of here-documents."""
    tokens = []  # type: List[str]
    document_ends = []  # type: List[str]
    at = 0
    while True:
        blanks = BLANKS.match(text, at)
        at = blanks.end() if blanks else at
        if at >= len(text):
            return tokens
        operator = OPERATOR.match(text, at)
        end = operator.end() if operator else end_of_word(text, at)
        token = text[at:end]
        at = end
        if tokens and tokens[-1] in ("<<", "<<-"):
            document_ends.append(token.strip("'\"\\"))
        tokens.append(token)
        while document_ends and text[at - 1] == "\n":
            at = end_of_document(text, at, document_ends.pop(0))


def end_of_document(text: str, at: int, delimiter: str) -> int:
    """The position after the here-document that begins at `at`."""
    last_line = re.compile(r"^\t*%s$" % re.escape(delimiter), re.MULTILINE).search(text, at)
    return min(last_line.end() + 1, len(text)) if last_line else len(text)


class ShellParser:
    """`tokens`: those that are left, the next one last."""

    def __init__(self, text: str) -> None:
        self.tokens = shell_tokens(text)[::-1]

    def peek(self) -> str:
        """The next token; empty at the end of the text."""
        return self.tokens[-1] if self.tokens else ""

    def take(self) -> str:
        if not self.tokens:
            raise ScriptTooHard("the script ends too early")
        return self.tokens.pop()

    def accept(self, *tokens: str) -> bool:
        is_next = self.peek() in tokens
        if is_next:
            self.take()
        return is_next

    def skip(self, *tokens: str) -> None:
        while self.accept(*tokens):
            pass

    def expect(self, token: str) -> None:
        self.skip("\n", ";")
        if not self.accept(token):
            raise ScriptTooHard(token + " is missing")

    def sequence(self, closer: str = "") -> "Node":
        nodes = []
        self.skip("\n", ";", "&")
        while self.peek() not in ENDS_OF_LIST:
            nodes.append(self.chain())
            self.skip("\n", ";", "&")
        if closer:
            self.expect(closer)
        return ("list", nodes)

    def chain(self) -> "Node":
        node = self.pipeline()
        while self.peek() in ("&&", "||"):
            kind = "and" if self.take() == "&&" else "or"
            self.skip("\n")
            node = (kind, node, self.pipeline())
        return node

    def pipeline(self) -> "Node":
        if self.accept("!"):
            return ("not", self.pipeline())
        parts = [self.command()]
        while self.accept("|"):
            self.skip("\n", "&")
            parts.append(self.command())
        return parts[0] if len(parts) == 1 else ("list", [("subshell", part) for part in parts])

    def command(self) -> "Node":
        node = self.compound()
        if node is None:
            return self.simple_command()
        while REDIRECTION.match(self.peek()):
            del self.tokens[-2:]
        return node

    def compound(self) -> "Node | None":
        """The command that begins with a keyword or a bracket, or a function. None for a simple command."""
        parsers = {
            "if": self.branches,
            "for": self.for_loop,
            "while": self.while_loop,
            "until": self.while_loop,
            "case": self.cases,
            "{": self.group,
            "(": self.subshell,
            "[[": self.condition,
            "function": self.function,
        }
        if self.peek() in parsers:
            return parsers[self.take()]()
        is_name_with_brackets = self.tokens[-3:-1] == [")", "("]
        return self.function() if is_name_with_brackets else None

    def while_loop(self) -> "Node":
        self.sequence("do")
        return ("while", self.sequence("done"))

    def group(self) -> "Node":
        return self.sequence("}")

    def subshell(self) -> "Node":
        return ("subshell", self.sequence(")"))

    def condition(self) -> "Node":
        return ("command", ["[[", *self.words_until("]]")])

    def function(self) -> "Node":
        name = self.take()
        self.skip("(", ")", "\n")
        return ("function", name, self.command())

    def words_until(self, *ends: str) -> "List[str]":
        words = []
        while not self.accept(*ends):
            words.append(self.take())
        return words

    def simple_command(self) -> "Node":
        words = []
        while self.peek() not in ENDS_OF_COMMAND:
            word = self.take()
            if not REDIRECTION.match(word):
                words.append(word)
            elif self.take() == "(":
                self.sequence(")")
        return ("command", words)

    def branches(self) -> "Node":
        test = self.sequence("then")
        then = self.sequence()
        if self.accept("elif"):
            return ("if", test, then, self.branches())
        other = self.sequence() if self.accept("else") else NO_COMMAND
        self.expect("fi")
        return ("if", test, then, other)

    def for_loop(self) -> "Node":
        name = self.take()
        words = self.words_until(";", "\n") if self.accept("in") else ['"$@"']
        self.expect("do")
        return ("for", name, words, self.sequence("done"))

    def cases(self) -> "Node":
        subject = self.take()
        self.expect("in")
        cases = []
        self.skip("\n")
        while not self.accept("esac"):
            self.accept("(")
            patterns = [word for word in self.words_until(")") if word != "|"]
            cases.append((patterns, self.sequence()))
            self.skip(";;", ";;&", ";&", "\n")
        return ("case", subject, cases)


def parse_script(text: str) -> "Node":
    """The tree of a script. Raises `ScriptTooHard`."""
    parser = ShellParser(text)
    tree = parser.sequence()
    if parser.tokens:
        raise ScriptTooHard("unexpected " + parser.peek())
    return tree
