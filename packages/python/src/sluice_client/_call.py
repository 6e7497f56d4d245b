"""What all calls share. A call does no network I/O, so that both clients can run it."""

import json
import logging
import math
import os
import random
import re
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

import httpx

from ._errors import RejectedError
from ._failures import TLSRefusedError

log = logging.getLogger("sluice_client")

MAX_BODY = 64 * 1024  # bytes that an enforcer accepts
FIRST_PAUSE = 0.05  # seconds
LONGEST_PAUSE = 1.0
WARNING_INTERVAL = 10.0

Result = httpx.Response | httpx.TransportError


class Pool:
    """The address of the enforcers, and the settings for all calls."""

    def __init__(self, url: str | None, token_file: str | Path | None, timeout: float) -> None:
        self.url = (url or os.environ.get("SLUICE_URL", "")).rstrip("/")
        if not re.match(r"https?://[^/]", self.url):
            raise ValueError("set url or SLUICE_URL to an address such as http://sluice.sluice-system:8080")
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout is {timeout}: pass a positive number of seconds")
        self.timeout = timeout
        self.failures_in_a_row = 0  # of calls that no enforcer has decided
        self._token_file = token_file or os.environ.get("SLUICE_TOKEN_FILE")
        self._token = self._read_token()
        self._warned_at: dict[str, float] = {}

    def request(self, action: str, subject: str, body: Mapping[str, Any], wait: float = 0) -> httpx.Request:
        content = json.dumps(body, default=plain_mapping).encode()
        if len(content) > MAX_BODY:  # an enforcer may close the connection, which looks like an outage
            raise RejectedError(f"the call has over {MAX_BODY} bytes: send only what the limits read", 400)
        headers = {"Content-Type": "application/json"}
        if self._token_file:
            headers["Sluice-Token"] = self._current_token()
        url = f"{self.url}/v1/{action}/{quote(subject, safe='')}"
        timeouts = httpx.Timeout(self.timeout, read=self.timeout + wait).as_dict()
        return httpx.Request("POST", url, headers=headers, content=content, extensions={"timeout": timeouts})

    def _read_token(self) -> str:
        return Path(self._token_file).read_text(encoding="utf-8-sig").strip() if self._token_file else ""

    def _current_token(self) -> str:
        """Reads the file again, because the kubelet replaces it."""
        try:
            self._token = self._read_token()
        except OSError as error:
            self.warn_rarely("cannot read the token file, so the last token is used", error)
        return self._token

    def warn_once(self, message: str) -> None:
        if message not in self._warned_at:
            self._warned_at[message] = time.monotonic()
            log.warning("%s", message)

    def warn_rarely(self, message: str, detail: object) -> None:
        now = time.monotonic()
        if now >= self._warned_at.get(message, -math.inf) + WARNING_INTERVAL:
            self._warned_at[message] = now
            log.warning("%s: %s", message, detail)


def plain_mapping(value: Any) -> dict[Any, Any]:
    """Lets callers pass the headers of their web framework."""
    if not hasattr(value, "keys"):
        raise TypeError(f"the request has a value of type {type(value).__name__}: convert it to a string")
    return dict(value)


class Call(ABC):
    """One call, with its retries."""

    waits = False
    attempt_wait = 0.0  # seconds that the latest attempt may spend in a queue
    unclaimed: Result | None = None  # what the latest attempt has got, for a call that is then cancelled

    def __init__(self, pool: Pool, patience: float) -> None:
        self.pool = pool
        self._deadline = time.monotonic() + patience
        self._pause = FIRST_PAUSE

    @abstractmethod
    def request(self) -> httpx.Request:
        """Returns the next attempt."""

    @abstractmethod
    def read(self, result: Result) -> float | None:
        """Takes the result of an attempt. Returns the seconds until the next, or None if the call is done."""

    def time_left(self) -> float:
        return max(0, self._deadline - time.monotonic())

    def backoff(self, at_least: float = 0) -> float | None:
        """Returns a growing pause with jitter, or None if there is no time for another attempt."""
        left = self.time_left()
        if at_least >= left:
            return None
        pause = at_least + random.uniform(self._pause / 2, self._pause)
        self._pause = min(2 * self._pause, LONGEST_PAUSE)
        return min(pause, left)


def body_of(response: httpx.Response) -> dict[str, Any]:
    """Returns the JSON of an answer. It is empty for the error page of a proxy."""
    try:
        body = response.json()
    except ValueError:
        return {}
    return body if isinstance(body, dict) else {}


def raise_refusal(result: Result) -> None:
    if isinstance(result, TLSRefusedError):
        raise RejectedError(
            f"TLS with the pool has failed: check the CA and the certificate in tls: {result}"
        )


def describe(result: Result) -> str:
    if isinstance(result, httpx.TransportError):
        return repr(result)
    return f"status {result.status_code}: {body_of(result).get('detail') or repr(result.text[:200])}"


def parse_duration(text: str) -> float:
    """Returns the seconds of a duration such as 1m2.5s."""
    units = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}
    return sum(float(number) * units[unit] for number, unit in re.findall(r"([\d.]+)([^\d.]+)", text))
