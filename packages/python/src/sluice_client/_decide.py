"""Checks and reservations: when to ask again, and when to fail open."""

import json
import math
import re
import time
from collections.abc import Mapping
from typing import Any

import httpx

from ._call import Call, Pool, Result, body_of, describe, parse_duration, plain_mapping, raise_refusal
from ._errors import DeniedError, RejectedError, UnavailableError, UnknownDomainError
from ._failures import is_outage
from ._types import Decision, Request, Usage, check_usage

LONGEST_WAIT = 60.0  # seconds of one attempt; no limit allows more
MAX_FAILURES = 3  # of a call that does not wait

# A turn after a wait lasts only this many seconds until it is confirmed, because its caller may have gone.
FIRST_LEASE = 5.0

QUOTA_HEADER = re.compile("ratelimit|^retry-after|^x-should-retry$")


class Decide(Call):
    """A check or a reservation. It is repeated only if it has certainly charged nothing."""

    decision: Decision

    def __init__(
        self,
        pool: Pool,
        domain: str,
        request: Request | None,
        cost: int,
        wait: float,
        fail_open: bool | None,
        expires_after: float | None = None,
        usage: Usage | None = None,
    ) -> None:
        if not 0 <= wait < math.inf:
            raise ValueError(f"wait is {wait}: pass a number of seconds, or 0")
        if not isinstance(cost, int):
            raise TypeError(f"cost is {cost!r}: pass an int")
        check_usage(usage)
        self.fields = dict(request or {})
        for name in self.fields.keys() & {"cost", "wait", "timeout", "usage"}:
            raise ValueError(f"the request has the field {name}: use the arguments of the call instead")
        super().__init__(pool, wait or pool.timeout)
        self.domain = domain
        self.cost = cost
        self.usage = usage
        self.waits = wait > 0
        self.answer: Mapping[str, Any] = {}
        self._fails_open = (not self.waits and cost >= 0) if fail_open is None else fail_open
        self.lease = expires_after  # None for a check
        if expires_after is not None and self.waits:
            self.lease = min(expires_after, FIRST_LEASE)
        self._failures = 0
        self._sent_at = 0.0

    def identity(self) -> str:
        """Returns a text that is the same for calls which certainly wait in the same queues."""
        return json.dumps([self.domain, self.fields, self.lease], default=plain_mapping)

    def request(self) -> httpx.Request:
        request = self._new_request()
        if self._failures > 0 and self._fails_open:  # an overloaded enforcer then decides instead of refusing
            request.headers["Sluice-Last-Attempt"] = "1"
        return request

    def _new_request(self) -> httpx.Request:
        self._sent_at = time.monotonic()
        body = {**self.fields, "cost": self.cost}
        if self.waits:
            self.attempt_wait = min(self.time_left(), LONGEST_WAIT)
            body["wait"] = f"{self.attempt_wait:.3f}s"
        if self.lease is None:
            return self.pool.request("check", self.domain, body, self.attempt_wait)
        body["timeout"] = f"{self.lease:.3f}s"
        body["keepEstimate"] = True  # the work may have been done, although its worker has crashed
        if self.usage is not None:
            body["usage"] = self.usage
        return self.pool.request("reserve", self.domain, body, self.attempt_wait)

    def _is_own_fault(self, result: Result) -> bool:
        """Reports whether the latest attempt has failed for a reason in this process, such as an overload.

        That is no outage, and the clients of this process can cause it. So it never fails open.
        """
        if isinstance(result, httpx.TransportError) and not is_outage(result):
            return True
        if isinstance(result, httpx.Response | httpx.TimeoutException | httpx.ConnectError):
            return False
        # Only a stalled process overlooks both timeouts. The enforcer has then hung up on it.
        return time.monotonic() - self._sent_at > 2 * self.pool.timeout + self.attempt_wait

    def read(self, result: Result) -> float | None:
        raise_refusal(result)
        if isinstance(result, httpx.TransportError):
            was_sent = not isinstance(result, httpx.ConnectError | httpx.ConnectTimeout)
            return self._failed(result, may_be_charged=was_sent)
        answer = body_of(result)
        status = result.status_code
        if "outcome" in answer:
            self.pool.failures_in_a_row = 0
        if status == 200 and "outcome" in answer:
            self._admitted(result, answer)
            return None
        if status in (429, 503) and answer.get("outcome") == "denied":
            return self._denied(result, answer)
        if status >= 500:  # a proxy on the way may have lost an enforcer's answer
            return self._failed(result, may_be_charged=answer.get("status") != 503)
        raise RejectedError(f"domain {self.domain!r}: {describe(result)}", 400 if status == 400 else 500)

    def take_unused_answer(self) -> None:
        """Accepts the answer that a cancelled attempt has got, so that its hold can be returned."""
        if isinstance(self.unclaimed, httpx.Response):
            self.answer = body_of(self.unclaimed)

    def begin_again(self) -> None:
        """Forgets a turn that has expired before it was confirmed."""
        self.answer = {}
        if self.time_left() == 0:
            raise UnavailableError("this process was stalled during its turn", 503, {"retry-after": "1"})

    def give_up(self, reason: str) -> None:
        """Ends a call that no enforcer has decided."""
        if not self._fails_open:
            raise UnavailableError(f"no enforcer answers: {reason}", 503, {"retry-after": "1"})
        self.pool.warn_rarely("no enforcer answers, so requests pass without a limit", reason)
        self.decision = Decision("failed_open")

    def _admitted(self, response: httpx.Response, answer: Mapping[str, Any]) -> None:
        if response.headers.get("X-Sluice-Domain") != "unknown":
            self.answer = answer
            headers = quota_headers(response)
            self.decision = Decision(answer["outcome"], answer.get("limit"), answer.get("remaining"), headers)
            return
        reason = f"no policy has the domain {self.domain!r}: correct it, or apply its policy"
        if not self._fails_open:
            raise UnknownDomainError(reason)
        self.pool.warn_rarely("requests pass without a limit", reason)
        self.decision = Decision("unknown_domain")

    def _denied(self, response: httpx.Response, answer: Mapping[str, Any]) -> float:
        unavailable = answer.get("unavailable") or response.status_code == 503
        retry_after = parse_duration(answer["retryAfter"]) if "retryAfter" in answer else None
        if self.waits and (unavailable or retry_after is not None):
            pause = self.backoff(retry_after or 0)
            if pause is not None:
                return pause
        if unavailable:
            raise UnavailableError(answer["detail"], response.status_code, quota_headers(response))
        error = DeniedError(answer["detail"], response.status_code, quota_headers(response))
        error.limit = answer.get("limit")
        error.retry_after = retry_after
        error.on_deny = answer.get("onDeny")
        raise error

    def _failed(self, result: Result, *, may_be_charged: bool) -> float | None:
        self._failures += 1
        may_repeat = not may_be_charged and (self.waits or self._failures < MAX_FAILURES)
        pause = self.backoff() if may_repeat else None
        if self._is_own_fault(result):
            problem = "this process is stalled, has too many open files, or cannot use its connection"
            if pause is None or not self.waits:
                raise UnavailableError(f"{problem}: {describe(result)}", 503, {"retry-after": "1"})
            self.pool.warn_rarely(problem, describe(result))
        elif pause is None:
            self.pool.failures_in_a_row += 1
            self.give_up(describe(result))
        elif self._failures >= MAX_FAILURES:
            self.pool.warn_rarely("no enforcer answers, so waiting calls keep trying", describe(result))
        return pause


def quota_headers(response: httpx.Response) -> dict[str, str]:
    return {name: value for name, value in response.headers.items() if QUOTA_HEADER.search(name)}
