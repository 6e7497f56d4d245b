"""Reading a client's balances."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

import httpx

from ._call import Call, Pool, Result, body_of, describe, raise_refusal
from ._errors import RejectedError, UnavailableError, UnknownDomainError
from ._types import Balance, Request


class ReadBalance(Call):
    """It charges nothing, so it is safe to repeat."""

    def __init__(self, pool: Pool, domain: str, request: Request | None) -> None:
        super().__init__(pool, pool.timeout)
        self.domain = domain
        self.fields = dict(request or {})
        self.balances: list[Balance] = []

    def request(self) -> httpx.Request:
        return self.pool.request("balance", self.domain, self.fields)

    def read(self, result: Result) -> float | None:
        raise_refusal(result)
        problem = f"the balance in the domain {self.domain!r}: {describe(result)}"
        if isinstance(result, httpx.TransportError) or result.status_code >= 500:
            pause = self.backoff()
            if pause is None:
                raise UnavailableError(problem, 503, {"retry-after": "1"})
            return pause
        if result.status_code == 404:
            raise UnknownDomainError(problem)
        answer = body_of(result)
        if "limits" not in answer:
            raise RejectedError(problem, 400 if result.status_code == 400 else 500)
        self.balances = [_parse(limit) for limit in answer["limits"]]
        return None


def _parse(limit: Mapping[str, Any]) -> Balance:
    known = {name: value for name, value in limit.items() if name in Balance.__dataclass_fields__}
    if "resetAt" in limit:
        known["reset_at"] = datetime.fromisoformat(limit["resetAt"]).replace(microsecond=0)
    return Balance(**known)
