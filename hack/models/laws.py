"""The laws of queries and forms: whatever an application acts on is charged, and ordinary requests pass."""

import contextlib
import http.client
import os
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import ClassVar

import applications
from applications import Values
from client import Case
from drawn import Request
from server import PATIENCE
from stage import eventually

REQUESTS = 200  # each goes to all three applications


def seeded() -> Random:
    return Random(os.environ.get("SEED", "1"))


def items(text: str) -> int:
    """Reads a number as a lenient application does. To some, a negative one means all rows."""
    try:
        return abs(int(float(text)))
    except ValueError:
        return 1


def prices(values: Values) -> dict[str, int]:
    """Returns what the limits in policies.yaml must charge a client, apart from the one for each name."""
    return {
        "searches": 1 if values["q"] else 0,
        "exports": 1 if "pdf" in values["format"] else 0,
        "expansions": 5 if values["expand"] else 1,
        "items": max([1, *map(items, values["n"])]),
    }


@dataclass
class Exchange:
    request: Request
    path: str
    client: str
    status: int
    answer: str
    values: Values | None = None  # None if the application has not seen the request


class Laws(Case):
    policy: ClassVar[str]
    ledger: ClassVar[Path]

    @classmethod
    def setUpClass(cls) -> None:
        cls.ledger = applications.start(cls.stage)

    def check_all_is_charged(self, draw: Callable[[Random], Request]) -> None:
        exchanges = self.send_all(draw)
        self.check_charges(exchanges, exact=False)
        for path in applications.paths(self.policy):  # or the test would prove nothing
            served = [e.values for e in exchanges if e.path == path and e.values is not None]
            self.assertGreater(len(served), REQUESTS / 3, path)
            for name in "username", "format", "n":
                self.assertTrue(any(len(values[name]) > 1 for values in served), f"no list {name} at {path}")

    def check_all_pass(self, draw: Callable[[Random], Request]) -> None:
        exchanges = self.send_all(draw)
        self.report([(e, e.answer) for e in exchanges if e.status != 200 or e.values is None])
        # Go drops some fields, so only the others show the whole price.
        self.check_charges([e for e in exchanges if "/python/" in e.path], exact=True)

    def check_charges(self, exchanges: list[Exchange], *, exact: bool) -> None:
        suspects = [e for e in exchanges if any(self.wrong_charges(e, exact))]
        # On a busy machine, a count can reach the other enforcers late.
        eventually(lambda: self.report([(e, f) for e in suspects for f in self.wrong_charges(e, exact)]))

    def send_all(self, draw: Callable[[Random], Request]) -> list[Exchange]:
        r = seeded()
        requests = [draw(r) for _ in range(REQUESTS)]
        paths = applications.paths(self.policy)
        exchanges = [self.send(request, path) for request in requests for path in paths]
        seen = dict(applications.read(self.ledger))
        for e in exchanges:
            e.values = seen.get(e.client)
        return exchanges

    def send(self, request: Request, path: str) -> Exchange:
        """Sends a request as a new client. Unlike httpx, http.client leaves the query as it is."""
        client = uuid.uuid4().hex
        method = "GET"
        headers = {"authorization": client}
        if request.content_type:
            method = "POST"
            headers["content-type"] = request.content_type
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.stage.port, PATIENCE)) as proxy:
            proxy.request(method, f"{path}?{request.query}", request.body.encode() or None, headers)
            response = proxy.getresponse()
            return Exchange(request, path, client, response.status, response.read().decode())

    def wrong_charges(self, e: Exchange, exact: bool) -> Iterator[str]:
        if e.values is None:
            return
        for name in e.values["username"] or {""}:
            balances = self.stage.balances(e.path, e.client, username=name, q="any", format="pdf")
            for limit, price in (prices(e.values) | ({"names": 1} if name else {})).items():
                used = balances[f"{self.policy}/{limit}"].get("used", 0)
                if used < price or (exact and used > price):
                    yield f"{limit} has charged {name!r} {used} instead of {price}"

    def report(self, faults: list[tuple[Exchange, str]]) -> None:
        """Fails with the shortest of the requests that have a fault."""
        found = {str(e.request): f"{e.status} from {e.path}, {fault}" for e, fault in faults}
        shortest = [f"{request:.600}\n  {found[request]}" for request in sorted(found, key=len)[:5]]
        if found:
            self.fail("\n".join([f"{len(found)} of {REQUESTS} requests break a law:", *shortest]))
