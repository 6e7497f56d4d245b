"""The client for threads."""

import os
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import httpx

from ._balance import ReadBalance
from ._call import Call, Pool, Result
from ._decide import Decide
from ._decorator import Holding
from ._hold import Cancel, Confirm, Hold, Renew, Reservation, Settle
from ._idle import Idle
from ._tls import Certificates, TLSFiles
from ._transport import Estimate, Transport
from ._types import Balance, Decision, Request, Usage


class Client:
    """Asks a pool of enforcers. Threads and forked processes can share one client.

    Args:
        url: The HTTP port of the pool. The default is SLUICE_URL.
        token_file: A ServiceAccount token, for protection Restricted. The default is SLUICE_TOKEN_FILE.
        timeout: The seconds that an enforcer may take to answer, beyond any wait.
        tls: The CA and the client certificate, for a pool with TLS.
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
        self._open()

    def check(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
    ) -> Decision:
        """Charges a request, or raises a SluiceError. It takes no slot: use hold for that.

        Args:
            domain: The spec.domain of the policies.
            request: What their limits read.
            cost: In tokens. A negative cost is a refund.
            wait: The seconds that the request may wait for its turn.
            fail_open: Whether the request passes if no enforcer answers, or no policy has the domain.
                By default it does, unless it may wait or is a refund.
        """
        call = Decide(self._pool, domain, request, cost, wait, fail_open)
        self._run(call)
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
    ) -> Holding:
        """Keeps slots and an estimated cost while a block runs, or raises a SluiceError before it.

        The arguments are those of check. If this process dies, the slots return after expires_after seconds.
        A limit whose cost reads usage.* reserves the price of usage, or else at least the cost.
        As a decorator, it makes a hold for each call of a function.
        """
        make_call = partial(Decide, self._pool, domain, request, cost, wait, fail_open, expires_after, usage)
        return Holding(lambda: self._hold(make_call, expires_after))

    def balance(self, domain: str, request: Request | None = None) -> list[Balance]:
        """Returns what the client of a request has left of each limit. It charges nothing."""
        call = ReadBalance(self._pool, domain, request)
        self._run(call)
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
        """Returns a transport for httpx or httpx2 that holds a turn for each attempt, until its body ends.

        Args:
            estimate: Returns the tokens to reserve for the body of a request. The usage in the response of
                the model then replaces them. Without it, each attempt costs 1.
            base: The transport that sends the requests, if they need a proxy or other settings.

        The other arguments are those of check.
        """
        return Transport(
            lambda cost: self.hold(domain, request, cost=cost, wait=wait, fail_open=fail_open), estimate, base
        )

    def _reserve(self, call: Decide, expires_after: float) -> Reservation:
        """Waits for a turn, and confirms it."""
        try:
            while True:
                self._run(call)
                reservation = Reservation(call, expires_after)
                if not reservation.needs_confirmation:
                    return reservation
                self._run(Confirm(reservation))
                if not reservation.is_lost():
                    return reservation
                self._run(Cancel(call))
                call.begin_again()
        except BaseException:
            if call.answer.get("hold"):
                self._run(Cancel(call))
            raise

    @contextmanager
    def _hold(self, make_call: Callable[[], Decide], expires_after: float) -> Iterator[Hold]:
        reservation = self._reserve(make_call(), expires_after)
        if not reservation.id:
            yield Hold(reservation)
            return
        done = threading.Event()
        try:
            threading.Thread(target=self._renew, args=(reservation, done), daemon=True).start()
            yield Hold(reservation)
        except BaseException as error:
            reservation.note_error(error)
            raise
        finally:
            reservation.end()
            done.set()
            self._run(Settle(reservation))

    def close(self) -> None:
        """Closes the connections. Call it after all holds have ended."""
        self._idle.discard_all()
        self._close_outdated()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open(self) -> None:
        self._idle = Idle(httpx.HTTPTransport)
        self._process = os.getpid()

    def _renew(self, reservation: Reservation, done: threading.Event) -> None:
        while not done.wait(reservation.renewal_interval):
            self._run(Renew(reservation))

    def _run(self, call: Call) -> None:
        while (pause := call.read(self._send(call))) is not None:
            time.sleep(pause)

    def _send(self, call: Call) -> Result:
        if self._process != os.getpid():  # after a fork, two processes would read each other's answers
            self._open()
        request = call.request()
        tls = self._tls.context()
        transport = self._idle.take(tls, reuse=not call.waits)
        reuse = False
        try:
            response = transport.handle_request(request)
            response.read()
            reuse = not call.waits
            return response
        except httpx.TransportError as error:
            return self._tls.explain(error) if self._tls.may_explain(error) else error
        finally:
            self._idle.put(transport, tls, reuse=reuse)
            self._close_outdated()

    def _close_outdated(self) -> None:
        while transport := self._idle.next_to_close():
            transport.close()
