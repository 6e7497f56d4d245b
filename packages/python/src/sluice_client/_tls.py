"""The certificates of a client."""

import os
import socket
import ssl
import threading
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import httpx

from ._call import Pool, Result
from ._failures import tls_refusal


@dataclass(frozen=True, kw_only=True)
class TLSFiles:
    """Paths of PEM files. A client reads them again when they change."""

    ca: str | Path | None = None
    cert: str | Path | None = None
    key: str | Path | None = None


class Certificates:
    """Has the current context for new connections."""

    def __init__(self, pool: Pool, tls: ssl.SSLContext | TLSFiles | None) -> None:
        self._pool = pool
        self._files = tls if isinstance(tls, TLSFiles) else TLSFiles()
        if self._files.key and not self._files.cert:
            raise ValueError("tls has a key without a cert: pass both")
        self._loading = threading.Lock()
        self._versions = self._read_versions()
        self._context = tls if tls and not isinstance(tls, TLSFiles) else self._load()

    def context(self) -> ssl.SSLContext:
        try:
            if self._read_versions() != self._versions:
                self._reload()
        except OSError as error:
            self._pool.warn_rarely("cannot read the TLS files, so the last ones are used", error)
        return self._context

    def _reload(self) -> None:
        with self._loading:
            versions = self._read_versions()
            if versions != self._versions:
                self._context = self._load()
                self._versions = versions

    def _read_versions(self) -> list[tuple[int, int]]:
        files = [os.stat(path) for path in (self._files.ca, self._files.cert, self._files.key) if path]
        return [(file.st_ino, file.st_mtime_ns) for file in files]

    def _load(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._files.ca)
        if self._files.cert:
            context.load_cert_chain(self._files.cert, self._files.key)
        return context

    def may_explain(self, result: Result) -> bool:
        """Reports whether a refused certificate may be why an attempt has failed."""
        has_broken = not isinstance(result, httpx.Response | httpx.TimeoutException)
        return has_broken and self._pool.url.startswith("https:")

    def explain(self, result: Result) -> Result:
        """Replaces an error with a TLSRefusedError, if that is its cause. It may block."""
        if isinstance(result, httpx.Response):
            return result
        if refusal := tls_refusal(result):
            return refusal
        try:
            self._probe()
        except OSError as error:
            return tls_refusal(error) or result
        return result

    def _probe(self) -> None:
        """Raises the pool's alert. TLS 1.3 sends it after the handshake, so a failed write can hide it."""
        url = httpx.URL(self._pool.url)
        with (
            socket.create_connection((url.host, url.port or 443), self._pool.timeout) as plain,
            self._context.wrap_socket(plain, server_hostname=url.host) as secure,
        ):
            with suppress(OSError):
                secure.sendall(b"HEAD / HTTP/1.0\r\n\r\n")
            secure.recv(1)
