"""Decides by the syntax alone whether a mutant changes only the wording of a message.

A text is a string or f-string with a blank in it, or a choice between texts. A mutant is wording if all that it changes
or removes is a text, or lies inside a text, or inside the `what=` or `why=` of an event.
A string that is compared, and the name of a gate, are values and no texts.
"""

from __future__ import annotations

from collections.abc import Sequence

import libcst as cst
import libcst.matchers as m

_TEXT_OF_EVENT = m.Arg(keyword=m.Name("what") | m.Name("why"))
_GATE_RESULT = m.Call(func=m.Name("GateResult") | m.Name("failed_gate") | m.Name("unknown_gate"))


def is_wording(node: cst.CSTNode, mutated: cst.CSTNode, parents: Sequence[cst.CSTNode]) -> bool:
    """`parents`: the nodes around `node`, the innermost last."""
    if any(_is_formatted_text(parent) or _is_text_of_event(parent) for parent in parents):
        return True
    if isinstance(node, cst.SimpleString):
        return _is_text(node) and not _is_value(node, parents)
    if isinstance(node, cst.Assign):
        return _is_text(node.value)
    if isinstance(node, cst.IfExp):
        return _is_text(node)
    if isinstance(node, cst.Call) and isinstance(mutated, cst.Call):
        lost = [arg for arg in node.args if not any(arg is kept for kept in mutated.args)]
        return bool(lost) and all(_is_text_argument(arg, node) for arg in lost)
    return False


def _is_formatted_text(node: cst.CSTNode) -> bool:
    return isinstance(node, cst.FormattedString) and _is_text(node)


def _is_text_of_event(node: cst.CSTNode) -> bool:
    return isinstance(node, cst.Arg) and m.matches(node, _TEXT_OF_EVENT)


def _is_text_argument(arg: cst.Arg, call: cst.Call) -> bool:
    return _is_text_of_event(arg) or (_is_text(arg.value) and not _is_value(arg.value, (call, arg)))


def _is_text(node: cst.CSTNode) -> bool:
    if isinstance(node, cst.IfExp):
        return all(_is_text(part) or m.matches(part, m.SimpleString('""')) for part in (node.body, node.orelse))
    if isinstance(node, cst.SimpleString):
        return " " in node.raw_value
    if isinstance(node, cst.FormattedString):
        return any(isinstance(part, cst.FormattedStringText) and " " in part.value for part in node.parts)
    return isinstance(node, cst.ConcatenatedString)


def _is_value(node: cst.CSTNode, parents: Sequence[cst.CSTNode]) -> bool:
    if isinstance(parents[-1], cst.Comparison | cst.ComparisonTarget):
        return True
    call = parents[-2]
    return isinstance(call, cst.Call) and m.matches(call, _GATE_RESULT) and call.args[0].value is node
