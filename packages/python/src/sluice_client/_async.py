"""The client for asyncio."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpx

from ._attempt import attempt
from ._balance import ReadBalance
from ._call import Call, Pool, Result
from ._decide import Decide
from ._decorator import AsyncHolding
from ._hold import Cancel, Confirm, Hold, Renew, Reservation, Settle
from ._loop import MAX_PARALLEL, Loops
from ._tls import Certificates, TLSFiles
from ._transport import AsyncTransport, Estimate
from ._types import Balance, Decision, Request, Usage

# The equal calls that wait at the pool, each on a connection. Further ones wait in this process.
MAX_WAITING = 32


class AsyncClient:
    """Client for asyncio, with the same arguments. Event loops can share it.

    Cancel a task to end its wait.
    """

    def __init__(
        self,
        url: str | None = None,
        *,
        token_file: str | Path | None = None,
        timeout: float = 1.5,
        tls: ssl.SSLContext | TLSFiles | None = None,
    ) -> None:
        self._pool = Pool(url, token_file, timeout)
        self._tls = Certificates(self._pool, tls)
        self._loops = Loops()

    async def check(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
    ) -> Decision:
        """See Client.check."""
        call = Decide(self._pool, domain, request, cost, wait, fail_open)
        await self._decide(call)
        return call.decision

    def hold(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        usage: Usage | None = None,
        wait: float = 0,
        fail_open: bool | None = None,
        expires_after: float = 30,
    ) -> AsyncHolding:
        """See Client.hold. The renewals need the event loop, so do not block it."""
        make_call = partial(Decide, self._pool, domain, request, cost, wait, fail_open, expires_after, usage)
        return AsyncHolding(lambda: self._hold(make_call, expires_after))

    @asynccontextmanager
    async def _hold(self, make_call: Callable[[], Decide], expires_after: float) -> AsyncIterator[Hold]:
        call = make_call()
        reservation = await self._reserve(call, expires_after)
        if not reservation.id:
            yield Hold(reservation)
            return
        renewals = asyncio.create_task(self._renew(reservation))
        try:
            yield Hold(reservation)
        except BaseException as error:
            gave_up = isinstance(error, asyncio.CancelledError | asyncio.TimeoutError | TimeoutError)
            reservation.note_error(error, wastes_turn=call.waits and gave_up)
            raise
        finally:
            reservation.end()
            renewals.cancel()
            await self._settle(Settle(reservation))

    async def balance(self, domain: str, request: Request | None = None) -> list[Balance]:
        """See Client.balance."""
        call = ReadBalance(self._pool, domain, request)
        await self._run(call)
        return call.balances

    def transport(
        self,
        domain: str,
        request: Request | None = None,
        *,
        wait: float,
        estimate: Estimate | None = None,
        fail_open: bool | None = None,
        base: Any = None,
    ) -> Any:
        """See Client.transport."""
        return AsyncTransport(
            lambda cost: self.hold(domain, request, cost=cost, wait=wait, fail_open=fail_open), estimate, base
        )

    async def aclose(self) -> None:
        """Waits for the last settlements of this event loop, and closes its connections."""
        here = await self._loops.current()
        await here.aclose()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _reserve(self, call: Decide, expires_after: float) -> Reservation:
        """Waits for a turn, and confirms it."""
        try:
            while True:
                await self._decide(call)
                reservation = Reservation(call, expires_after)
                if not reservation.needs_confirmation:
                    return reservation
                await self._run(Confirm(reservation))
                if not reservation.is_lost():
                    return reservation
                await self._run(Cancel(call))
                call.begin_again()
        except asyncio.CancelledError:
            call.take_unused_answer()
            if call.answer.get("hold"):
                await self._settle(Cancel(call))
            raise

    async def _settle(self, call: Call) -> None:
        here = await self._loops.current()
        settlement = asyncio.create_task(self._run(call))
        here.settlements.add(settlement)
        settlement.add_done_callback(here.settlements.discard)
        await asyncio.shield(settlement)  # the slots must return even if this task is cancelled

    async def _decide(self, call: Decide) -> None:
        if call.waits:
            await self._decide_in_line(call)
        else:
            await self._decide_soon(call)

    async def _decide_in_line(self, call: Decide) -> None:
        here = await self._loops.current()
        line = here.lines.setdefault(call.identity(), asyncio.Semaphore(MAX_WAITING))
        has_place = False
        with suppress(TimeoutError):
            async with asyncio.timeout(call.time_left()):
                has_place = await line.acquire()
        if not has_place:
            await self._decide_soon(call)  # the pool knows which limit is to blame
            return
        try:
            await self._run(call)
        finally:
            line.release()

    async def _decide_soon(self, call: Decide) -> None:
        here = await self._loops.current()
        async with here.places:
            is_outage = self._pool.failures_in_a_row > MAX_PARALLEL
            if is_outage and call.time_left() == 0:  # otherwise the queue would only grow
                call.give_up("the calls before this one have failed")
            else:
                await self._run(call)

    async def _renew(self, reservation: Reservation) -> None:
        while not reservation.ended:
            await asyncio.sleep(reservation.renewal_interval)
            await self._run(Renew(reservation))

    async def _run(self, call: Call) -> None:
        while True:
            result = await self._send(call)
            pause = call.read(result)
            if pause is None:
                return
            await asyncio.sleep(pause)

    async def _send(self, call: Call) -> Result:
        here = await self._loops.current()
        tls = self._tls.context()
        transport = here.idle.take(tls, reuse=not call.waits)
        reuse = False
        try:
            result = await attempt(transport, call)
            call.unclaimed = result  # in case a cancellation comes while the connection closes
            reuse = isinstance(result, httpx.Response) and not call.waits
        finally:
            here.idle.put(transport, tls, reuse=reuse)
            await here.close_outdated()
        if self._tls.may_explain(result):
            return await asyncio.to_thread(self._tls.explain, result)
        return result
