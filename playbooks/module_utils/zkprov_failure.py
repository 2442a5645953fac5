"""How zkprov's modules fail."""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from ansible.module_utils.zkprov.problem import Problem, disk_problem


@contextlib.contextmanager
def failing_on_problem(module: Any, problem_of: "Callable[[OSError], Problem]" = disk_problem) -> "Iterator[None]":
    """Ends the module with a failure if the block raises a `Problem`, or an `OSError`, which `problem_of` explains."""
    try:
        yield
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    except OSError as error:
        module.fail_json(**problem_of(error).as_failure())


def check_no_container(container: str) -> None:
    """Raises `Problem` if the inventory gives the server a container, which this module would ignore."""
    if container:
        text = "this playbook does not work for a server in a container"
        raise Problem("unhealthy", text, "use zkprov restart, add-node or remove-node")
