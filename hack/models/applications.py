"""Starts the Go, Flask and Django applications, and reads what they have found in their requests."""

import collections
import functools
import json
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from stage import Stage, eventually

Values = collections.defaultdict[str, set[str]]


def paths(policy: str) -> list[str]:
    return [f"/{policy}/{application}" for application in ("go/", "python/flask", "python/django")]


@functools.cache
def start(stage: Stage) -> Path:
    """Returns the file in which the applications note their requests."""
    ledger = stage.start_login_server()
    flags = ["--bind", f"127.0.0.1:{stage.applications['python']}", "--env", f"LEDGER={ledger}"]
    flags += ["--threads", "40", "--limit-request-line", "0"]
    stage.start("python", sys.executable, "-m", "gunicorn", *flags, "logins")
    eventually(lambda: ping(stage))
    return ledger


def ping(stage: Stage) -> None:
    for path in paths("login"):
        url = f"http://127.0.0.1:{stage.port}{path}"
        stage.http.get(url, headers={"authorization": str(time.time())}).raise_for_status()


def read(ledger: Path) -> Iterator[tuple[str, Values]]:
    """Yields the client and the values of each request. An application may read a[] or a[0] as the list a."""
    for line in map(json.loads, ledger.read_text().splitlines()):
        values: Values = collections.defaultdict(set)
        for name, found in line["fields"].items():
            values[re.sub(r"\[\d*\]$", "", name)].update(filter(None, found))
        yield line["client"], values
