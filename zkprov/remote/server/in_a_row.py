"""Carries out several acts in a row, so that a stopped server does not wait for zkprov between them.

Each act makes its own checks, also that of the fence. The result has the answer of each act, up to the first one with a problem.
"""

from typing import TYPE_CHECKING, Any, Callable, Dict, List

from ..process.fence import fence_in_use
from ..process.programs import answer_of
from .host_actions import answer as host_actions
from .layout import answer as layout
from .new_server import answer as new_server
from .private_files import answer as private_files
from .release_actions import answer as release_actions
from .stop_server import answer as stop_server

if TYPE_CHECKING:
    from ..requests.acts import InARow

PROGRAMS: Dict[str, Callable[[Any], Dict[str, Any]]] = {
    "host_actions": host_actions,
    "layout": layout,
    "new_server": new_server,
    "private_files": private_files,
    "release_actions": release_actions,
    "stop_server": stop_server,
}


def carry_out(arguments: "InARow") -> List[Dict[str, Any]]:
    answers = []
    with fence_in_use(arguments["control"], arguments["run"], arguments["attempt"]):
        for program, its_arguments in arguments["acts"]:
            answers.append(PROGRAMS[program](its_arguments))
            if "problem" in answers[-1]:
                break
    return answers


def answer(arguments: "InARow") -> Dict[str, Any]:
    return answer_of(lambda: carry_out(arguments))
