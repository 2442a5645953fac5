"""Lists the client sessions on one server.

The AdminServer is asked first, because it lists both client ports. `cons` lists only the port on which it is asked.
"""

from __future__ import annotations

from zkprov.connect.dial import Dialer
from zkprov.model.survey.facts import ClientSession, Fact, ServerFacts
from zkprov.observe.admin_server import parse_connections
from zkprov.observe.four_letter_words import parse_cons
from zkprov.observe.sessions import Sessions

COMMAND = "connections"


async def list_sessions(held: Sessions, dialer: Dialer, server: ServerFacts) -> Fact[tuple[ClientSession, ...]]:
    """The connections of a server that a survey has shown. Those of zkprov are among them only while they are new."""
    fact: Fact[tuple[ClientSession, ...]] = Fact("cons")
    if server.admin is not None and server.zabstate.value is not None:
        async with held.admin(server.admin) as connection:
            fact = await connection.ask(dialer, COMMAND, parse_connections)
    if fact.value is None and server.client is not None:
        fact = await held.long_answers.ask(dialer, server.client, "cons", parse_cons)
    return fact


def is_of_all_ports(answer: Fact[tuple[ClientSession, ...]]) -> bool:
    return answer.question == COMMAND
