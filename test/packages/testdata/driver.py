"""Runs one job of worker_test.go, and prints a line for each call. SIGINT cancels the job."""

import asyncio
import json
import resource
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import httpx

from sluice_client import AsyncClient, Client, DeniedError, Hold, Request, SluiceError, TLSFiles

job = json.loads(sys.argv[2])
request: Request = {"headers": {"x-work": job["Key"]}}
tls = TLSFiles(ca=job["CA"] or None, cert=job["Certificate"] or None)
options: dict[str, Any] = {"cost": job["Cost"], "wait": job["Wait"], "fail_open": job["FailOpen"]}


@contextmanager
def printed_errors() -> Iterator[None]:
    try:
        yield
    except DeniedError as denied:
        print("DeniedError", denied.limit, "later" if denied.retry_after else "never")
    except SluiceError as error:
        print(type(error).__name__)
    except httpx.HTTPStatusError:
        print("work failed")


def use_up_files() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))


async def block_loop() -> None:
    for _ in range(12):
        time.sleep(job["Block"])  # noqa: ASYNC251
        await asyncio.sleep(0)


def finish(hold: Hold, response: httpx.Response) -> None:
    hold.report(**response.raise_for_status().json())


def run_blocking() -> None:
    limits = Client(timeout=job["Timeout"], tls=tls)
    web = httpx.Client(trust_env=False, timeout=None)
    if job["Start"]:
        web.get(job["Start"])
    if job["NoFiles"]:
        limits.check("quota", cost=0, wait=job["Timeout"])  # imports what a call needs
        use_up_files()
    for _ in range(job["Repeat"] * job["Parallel"]):
        with printed_errors():
            if not job["Work"]:
                print(limits.check(job["Domain"], request, **options).outcome)
                continue
            with limits.hold(job["Domain"], request, expires_after=job["Expires"], **options) as hold:
                finish(hold, web.get(job["Work"]))
            print("lost" if hold.lost else hold.decision.outcome)


async def call(limits: AsyncClient, web: httpx.AsyncClient) -> None:
    with printed_errors():
        if not job["Work"]:
            print((await limits.check(job["Domain"], request, **options)).outcome)
            return
        async with limits.hold(job["Domain"], request, expires_after=job["Expires"], **options) as hold:
            finish(hold, await web.get(job["Work"]))
        print("lost" if hold.lost else hold.decision.outcome)


async def run_async() -> None:
    web = httpx.AsyncClient(trust_env=False, timeout=None)
    if job["Start"]:
        await web.get(job["Start"])
    async with AsyncClient(timeout=job["Timeout"], tls=tls) as limits:
        if job["NoFiles"]:
            await limits.check("quota", cost=0, wait=job["Timeout"])  # imports what a call needs
            use_up_files()
        try:
            for _ in range(job["Repeat"]):
                calls = asyncio.gather(block_loop(), *(call(limits, web) for _ in range(job["Parallel"])))
                asyncio.get_running_loop().add_signal_handler(signal.SIGINT, calls.cancel)
                await calls
        except asyncio.CancelledError:
            print("cancelled")
            await asyncio.Event().wait()  # an exit would close the connection too


if sys.argv[1] == "asyncio":
    asyncio.run(run_async())
else:
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell may have disabled it
    # If a signal arrives just before a blocking read, Python handles it only when that read is interrupted.
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
    try:
        run_blocking()
    except KeyboardInterrupt:
        print("cancelled")
        while True:  # an exit would close the connection too
            signal.pause()
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)  # an exiting Python has no handler for it
