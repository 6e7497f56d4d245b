"""The client for asyncio."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx

from ._call import REUSED, UNSHARED, Call, Pool, Result, is_failure
from ._decide import Decide
from ._hold import Hold, Renew, Reservation, Settle
from ._types import Decision, Request

# The calls without a wait that run at once. Otherwise a flood would overload this process, and its calls
# would time out and fail open.
MAX_PARALLEL = 16


class AsyncClient:
    """Client for the tasks of one event loop, with the same arguments. Cancel a task to end its wait."""

    def __init__(
        self,
        url: str | None = None,
        *,
        token_file: str | Path | None = None,
        timeout: float = 1.5,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._pool = Pool(url, token_file, timeout)
        tls = tls or ssl.create_default_context()
        self._reused = httpx.AsyncClient(verify=tls, trust_env=False, limits=REUSED)
        self._unshared = httpx.AsyncClient(verify=tls, trust_env=False, limits=UNSHARED)
        self._places = asyncio.Semaphore(MAX_PARALLEL)
        self._failures_in_a_row = 0
        self._settlements: set[asyncio.Task[None]] = set()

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

    @asynccontextmanager
    async def hold(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
        expires_after: float = 30,
    ) -> AsyncIterator[Hold]:
        """See Client.hold. The renewals need the event loop, so do not block it."""
        call = Decide(self._pool, domain, request, cost, wait, fail_open, expires_after)
        await self._decide(call)
        reservation = Reservation(call, expires_after)
        if not reservation.id:
            yield Hold(reservation)
            return
        renewals = asyncio.create_task(self._renew(reservation))
        try:
            yield Hold(reservation)
        finally:
            reservation.end()
            renewals.cancel()
            settlement = asyncio.create_task(self._run(Settle(reservation)))
            self._settlements.add(settlement)
            settlement.add_done_callback(self._settlements.discard)
            await asyncio.shield(settlement)  # the slots must return even if this task is cancelled

    async def aclose(self) -> None:
        """Waits for the last settlements, and closes the connections."""
        await asyncio.gather(*self._settlements, return_exceptions=True)
        await self._reused.aclose()
        await self._unshared.aclose()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _decide(self, call: Decide) -> None:
        if call.waits:
            await self._run(call)
            return
        async with self._places:
            is_outage = self._failures_in_a_row > MAX_PARALLEL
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
            if is_failure(result):
                self._failures_in_a_row += 1
            else:
                self._failures_in_a_row = 0
            pause = call.read(result)
            if pause is None:
                return
            await asyncio.sleep(pause)

    async def _send(self, call: Call) -> Result:
        http = self._unshared if call.waits else self._reused
        try:
            return await http.send(call.request())
        except httpx.TransportError as error:
            return error
