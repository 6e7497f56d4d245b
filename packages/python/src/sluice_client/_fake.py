"""Clients for the tests of an application. They need no server, and count no limits."""

import json
import math
import os
from dataclasses import dataclass, field
from typing import Any, Literal

import httpx

from ._async import AsyncClient
from ._balance import ReadBalance
from ._blocking import Client
from ._call import Call
from ._decide import Decide
from ._errors import DeniedError, SluiceError
from ._hold import Settle
from ._types import Balance, Usage

NO_SERVER = "http://fake.invalid"


@dataclass
class FakeCall:
    """A call that a fake has got."""

    method: Literal["check", "hold", "balance"]
    domain: str
    request: dict[str, Any]
    cost: int = 0

    report: dict[str, Any] = field(default_factory=dict)
    """What a hold has cost. It is empty until the hold has ended."""

    usage: Usage | None = None
    """What a hold has expected a language model to use."""


class _Fake:
    def __init__(self) -> None:
        self.calls: list[FakeCall] = []
        self.balances: list[Balance] = []  # what balance returns
        self._errors: dict[str | None, SluiceError] = {}
        self._holds: dict[str, FakeCall] = {}

    def deny(self, domain: str | None = None, *, limit: str = "fake/limit", retry_after: float = 1) -> None:
        """Denies further checks and holds at once, in one domain or in all."""
        headers = {"retry-after": str(math.ceil(retry_after))}
        error = DeniedError(f"the limit {limit} denies the request", 429, headers)
        error.limit = limit
        error.retry_after = retry_after
        self.fail(error, domain)

    def fail(self, error: SluiceError, domain: str | None = None) -> None:
        """Is like deny with another error, such as an UnavailableError."""
        self._errors[domain] = error

    def allow(self) -> None:
        """Admits all further calls, as a new fake does."""
        self._errors.clear()

    def _answer(self, call: Call) -> None:
        request = call.request()  # rejects what a real client would
        body = json.loads(request.content)
        answer = {}
        if isinstance(call, ReadBalance):
            self.calls.append(FakeCall("balance", call.domain, body))
            call.balances = list(self.balances)
            return
        if isinstance(call, Decide):
            answer = self._admit(call, body)
        elif isinstance(call, Settle):
            body.pop("request", None)
            self._holds.pop(request.url.path.rpartition("/")[2]).report = body
        call.read(httpx.Response(200, json=answer))

    def _admit(self, call: Decide, body: dict[str, Any]) -> dict[str, str]:
        fields = {name: body[name] for name in call.fields}
        noted = FakeCall("hold" if "timeout" in body else "check", call.domain, fields, call.cost)
        noted.usage = call.usage
        self.calls.append(noted)
        if error := self._errors.get(call.domain, self._errors.get(None)):
            raise error.with_traceback(None)
        hold = str(id(noted))
        if noted.method == "hold":
            self._holds[hold] = noted
        return {"outcome": "admitted", "hold": hold}


class FakeClient(Client, _Fake):
    """A Client that records its calls, and admits them until you call deny."""

    def __init__(self) -> None:
        Client.__init__(self, NO_SERVER, token_file=os.devnull)
        _Fake.__init__(self)

    def _run(self, call: Call) -> None:
        self._answer(call)


class FakeAsyncClient(AsyncClient, _Fake):
    """FakeClient for asyncio."""

    def __init__(self) -> None:
        AsyncClient.__init__(self, NO_SERVER, token_file=os.devnull)
        _Fake.__init__(self)

    async def _run(self, call: Call) -> None:
        self._answer(call)
