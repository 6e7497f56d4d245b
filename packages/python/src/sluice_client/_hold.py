"""Holds, with their renewals and their settlement."""

import re
import time
from collections.abc import Mapping
from typing import Any

import httpx

from ._call import Call, Result, body_of, describe, log, parse_duration
from ._decide import Decide
from ._errors import RejectedError
from ._timeouts import may_leave_work
from ._types import Usage, check_usage

RENEWALS_PER_LIFETIME = 3  # so that there is time for retries
SETTLE_PATIENCE = 10.0  # seconds; a pool replaces a crashed enforcer sooner

# Only its name tells whether a limit is meant to count tokens or calls.
LIMIT_OF_TOKENS = re.compile("/.*(tokens|tpm)")


class Reservation:
    """The state of a hold. Its id is empty if the request has passed without a decision."""

    def __init__(self, call: Decide, expires_after: float) -> None:
        self.call = call
        self.id: str = call.answer.get("hold", "")
        self.timeout = f"{expires_after:.3f}s"
        lease = call.lease or expires_after
        first = parse_duration(call.answer.get("slotTimeout", f"{lease:.3f}s"))
        self.needs_confirmation = bool(self.id) and lease < expires_after
        self.lifetime = first if first < lease else expires_after
        self.renewal_interval = first / RENEWALS_PER_LIFETIME
        self.expires_at = time.monotonic() + first
        self.lapsed = False
        self.ended = False
        self.has_real_cost = False
        self.settlement: dict[str, Any] = {"cost": call.cost}

    def is_lost(self) -> bool:
        if self.id and not self.ended and time.monotonic() > self.expires_at:
            self.lapsed = True
        return self.lapsed

    def extend(self, since: float) -> None:
        self.expires_at = since + self.lifetime
        self.renewal_interval = self.lifetime / RENEWALS_PER_LIFETIME

    def note_error(self, error: BaseException, *, wastes_turn: bool = False) -> None:
        """Reports abandoned work, so that a limit keeps its slot, or a queue detects an overload."""
        is_abandoned = may_leave_work(error) if self.call.answer.get("keepsAbandoned") else wastes_turn
        has_report = self.settlement != {"cost": self.call.cost}
        if is_abandoned and "slotTimeout" in self.call.answer and not has_report:
            self.settlement |= {"response": {"aborted": True}, "request": self.call.fields}

    def end(self) -> None:
        if self.is_lost():
            log.warning("a hold of %r was not renewed in time, so its work lost its slots", self.call.domain)
        self.ended = True


class Hold:
    """The slots and the estimated cost of some work."""

    def __init__(self, reservation: Reservation) -> None:
        self.decision = reservation.call.decision
        self._reservation = reservation

    @property
    def lost(self) -> bool:
        """Whether the hold was not renewed in time. Other work may have its slots by now."""
        return self._reservation.is_lost()

    def report(
        self,
        *,
        cost: int | None = None,
        costs: Mapping[str, int] | None = None,
        usage: Usage | None = None,
        response: Mapping[str, Any] | None = None,
    ) -> None:
        """Sets what the work has really cost. It replaces the estimate when the block ends.

        The arguments are the fields of a settlement in the HTTP API.
        """
        reservation = self._reservation
        if reservation.ended:
            raise RuntimeError("the hold is settled: call report inside the with block")
        if cost is not None and (not isinstance(cost, int) or cost < 0):
            raise ValueError(f"cost is {cost!r}: pass an int from 0")
        check_usage(usage)
        reservation.has_real_cost |= cost is not None
        fields = {"cost": cost, "costs": costs, "usage": usage, "response": response}
        if usage is not None or response is not None:  # a cost expression may read the request too
            fields["request"] = reservation.call.fields
        reservation.settlement.update({name: value for name, value in fields.items() if value is not None})


class Renew(Call):
    """One renewal. It is repeated until the hold has expired."""

    def __init__(self, reservation: Reservation) -> None:
        super().__init__(reservation.call.pool, reservation.expires_at - time.monotonic())
        self._reservation = reservation
        self._sent_at = 0.0

    def request(self) -> httpx.Request:
        self._sent_at = time.monotonic()
        return self.pool.request("renew", self._reservation.id, {"timeout": self._reservation.timeout})

    def read(self, result: Result) -> float | None:
        reservation = self._reservation
        if reservation.ended:
            return None
        if isinstance(result, httpx.TransportError) or result.status_code >= 500:
            return self.backoff()
        if result.status_code != 200:
            self.pool.warn_rarely("cannot renew a hold", describe(result))
            reservation.lapsed = True
        elif not reservation.is_lost():
            reservation.extend(self._sent_at)
        return None


class Confirm(Renew):
    """The first renewal, before the work begins. If it gets no answer, later renewals make up for it."""

    def __init__(self, reservation: Reservation) -> None:
        super().__init__(reservation)
        self._deadline = time.monotonic() + self.pool.timeout

    def read(self, result: Result) -> float | None:
        status = 503 if isinstance(result, httpx.TransportError) else result.status_code
        if status == 200:
            self._reservation.extend(self._sent_at)
        elif status == 410:
            self._reservation.lapsed = True
        return self.backoff() if status >= 500 else None


class Cancel(Call):
    """Returns the slots and tokens of a turn that no work has used. If that fails, its lease ends soon."""

    def __init__(self, call: Decide) -> None:
        super().__init__(call.pool, call.pool.timeout)
        self._hold: str = call.answer["hold"]

    def request(self) -> httpx.Request:
        return self.pool.request("settle", self._hold, {"cost": 0, "cancel": True})

    def read(self, result: Result) -> float | None:
        has_failed = isinstance(result, httpx.TransportError) or result.status_code >= 500
        return self.backoff() if has_failed else None


class Settle(Call):
    """The settlement. Only the first one counts, so it is safe to repeat.

    The work is done by now, so failures are logged, not raised.
    """

    def __init__(self, reservation: Reservation) -> None:
        super().__init__(reservation.call.pool, SETTLE_PATIENCE)
        self._reservation = reservation
        self._cost = {"cost": reservation.settlement["cost"]}
        if self._cost["cost"] == 0 and "slotTimeout" in reservation.call.answer:
            self._cost["cancel"] = True  # at an enforcer of 0.10, 0 alone returns only the slots
        self._body = reservation.settlement | self._cost
        is_reported = reservation.has_real_cost or self._body.keys() & {"usage", "response"}
        if reservation.call.usage is not None and not is_reported:  # the cost would replace its price
            self._body |= {"usage": reservation.call.usage, "request": reservation.call.fields}

    def request(self) -> httpx.Request:
        try:
            return self.pool.request("settle", self._reservation.id, self._body)
        except (RejectedError, TypeError) as error:
            self._drop_report(error)
            return self.pool.request("settle", self._reservation.id, self._body)

    def _drop_report(self, reason: object) -> None:
        """Falls back to the cost alone, because the slots must return."""
        domain = self._reservation.call.domain
        log.warning("a report for %r is invalid, so only the cost counts: %s", domain, reason)
        self._body = self._cost

    def _warn_of_missing_estimate(self) -> None:
        for verdict in self._reservation.call.answer.get("limits", []):
            if LIMIT_OF_TOKENS.search(name := verdict["limit"]):
                self.pool.warn_once(
                    f"limit {name} counts each call as 1 token: give the transport an estimate"
                )

    def read(self, result: Result) -> float | None:
        domain = self._reservation.call.domain
        status = 503 if isinstance(result, httpx.TransportError) else result.status_code
        pause = self.backoff() if status >= 500 else None
        warning = isinstance(result, httpx.Response) and body_of(result).get("warning")
        if warning and not self._reservation.has_real_cost:
            self.pool.warn_rarely(f"a report for {domain!r}", warning)
        elif warning and self._cost["cost"] == self._reservation.call.cost == 1:
            self._warn_of_missing_estimate()
        if status == 200 or pause is not None:
            return pause
        if status == 400 and self._body != self._cost:
            self._drop_report(describe(result))
            return 0
        log.warning("cannot settle a hold of %r, so its estimate counts: %s", domain, describe(result))
        return None
