"""The client for threads."""

import os
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx

from ._call import REUSED, UNSHARED, Call, Pool, Result
from ._decide import Decide
from ._hold import Hold, Renew, Reservation, Settle
from ._types import Decision, Request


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
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._pool = Pool(url, token_file, timeout)
        self._tls = tls or ssl.create_default_context()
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

    @contextmanager
    def hold(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
        expires_after: float = 30,
    ) -> Iterator[Hold]:
        """Keeps slots and an estimated cost while a block runs, or raises a SluiceError before it.

        The arguments are those of check. If this process dies, the slots return after expires_after seconds.
        """
        call = Decide(self._pool, domain, request, cost, wait, fail_open, expires_after)
        self._run(call)
        reservation = Reservation(call, expires_after)
        if not reservation.id:
            yield Hold(reservation)
            return
        done = threading.Event()
        try:
            threading.Thread(target=self._renew, args=(reservation, done), daemon=True).start()
            yield Hold(reservation)
        finally:
            reservation.end()
            done.set()
            self._run(Settle(reservation))

    def close(self) -> None:
        """Closes the connections. Call it after all holds have ended."""
        self._reused.close()
        self._unshared.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open(self) -> None:
        # A proxy in the environment is meant for traffic that leaves the cluster.
        self._reused = httpx.Client(verify=self._tls, trust_env=False, limits=REUSED)
        self._unshared = httpx.Client(verify=self._tls, trust_env=False, limits=UNSHARED)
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
        http = self._unshared if call.waits else self._reused
        try:
            return http.send(call.request())
        except httpx.TransportError as error:
            return error
