"""Uses the package as applications do.

It needs SLUICE_URL, PREPAID_URL, and the mock of model_test.go at VENDOR_URL.
"""

import asyncio
import os
import sys
import unittest
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from unittest.mock import Mock, patch

import httpx

from sluice_client import (
    AsyncClient,
    Client,
    DeniedError,
    FakeAsyncClient,
    FakeCall,
    FakeClient,
    RejectedError,
    Request,
    UnknownDomainError,
)

PATIENCE = 60
VENDOR = os.environ["VENDOR_URL"]


class FlaskHeaders:
    def keys(self) -> list[str]:
        return ["X-Work"]

    def __getitem__(self, name: str) -> str:
        return "flask"


class RpcError(Exception):
    """Like that of grpcio."""

    def code(self) -> SimpleNamespace:
        return SimpleNamespace(name=self.args[0])


class Habits(unittest.TestCase):
    def setUp(self) -> None:
        self.request: Request = {"headers": {"x-work": self.id()}}
        self.limits = Client(timeout=PATIENCE)
        self.addCleanup(self.limits.close)

    def used(self, domain: str) -> list[int | None]:
        return [balance.used for balance in self.limits.balance(domain, self.request)]

    def test_threads_share_a_client(self) -> None:
        self.limits.check("quota", self.request, cost=10, wait=PATIENCE)

        def check(_: int) -> None:
            self.assertRaises(DeniedError, self.limits.check, "quota", self.request)

        with ThreadPoolExecutor(200) as threads:
            list(threads.map(check, range(int(os.environ.get("CHECKS", "400")))))

    def test_event_loops_share_a_client(self) -> None:
        limits = AsyncClient(timeout=PATIENCE)
        for _ in range(3):
            asyncio.run(limits.check("quota", self.request))
        self.assertEqual(asyncio.run(limits.balance("quota", self.request))[0].left, 7)

    def test_only_the_first_call_searches_for_modules(self) -> None:
        limits = AsyncClient(timeout=PATIENCE)
        asyncio.run(limits.check("quota", self.request))
        finder = Mock(find_spec=Mock(return_value=None))
        with patch.object(sys, "meta_path", [finder, *sys.meta_path]):
            asyncio.run(limits.check("quota", self.request))
        finder.find_spec.assert_not_called()

    def test_a_cancelled_task_does_no_work(self) -> None:
        limits = AsyncClient(timeout=PATIENCE)

        @limits.hold("slot", self.request, wait=PATIENCE)
        async def work() -> None:
            self.fail("the work has begun")

        async def cancel_after(turns: int) -> None:
            task = asyncio.create_task(work())
            for _ in range(turns):
                await asyncio.sleep(0)
            task.cancel()
            await task

        with self.limits.hold("slot", self.request, wait=PATIENCE):
            for turns in range(10):
                self.assertRaises(asyncio.CancelledError, asyncio.run, cancel_after(turns))

    def test_the_decorator(self) -> None:
        fake = FakeClient()

        @fake.hold("slot")
        def has_ended() -> Iterator[bool]:
            yield bool(fake.calls[-1].report)

        self.assertEqual([*has_ended(), *has_ended()], [False, False])
        self.assertRaises(TypeError, fake.hold("slot"), asyncio.sleep)

        async def count() -> AsyncIterator[int]:
            yield 1

        async def read() -> list[int]:
            return [n async for n in FakeAsyncClient().hold("slot")(count)()]

        self.assertRaises(TypeError, fake.hold("slot")(lambda: count()))
        self.assertEqual(asyncio.run(read()), [1])

    def test_a_transport_reports_usage_without_an_estimate(self) -> None:
        transport = self.limits.transport("model", self.request, wait=PATIENCE)
        httpx.Client(transport=transport, timeout=PATIENCE).post(VENDOR)
        self.assertEqual(self.used("model"), [7])

    def test_a_hold_keeps_the_price_of_its_usage(self) -> None:
        with self.limits.hold("model", self.request, usage={"input": 1, "output": 3}):
            self.assertEqual(self.limits.balance("model", self.request)[0].held, 4)
        self.assertEqual(self.used("model"), [4])
        with self.limits.hold("model", self.request, usage={"output": 5}) as hold:
            hold.report(cost=2)
        self.assertEqual(self.used("model"), [6])

    def test_a_transport_warns_once_of_a_missing_estimate(self) -> None:
        def post(domain: str, estimate: Callable[[bytes], int] | None = None) -> None:
            transport = self.limits.transport(domain, self.request, wait=PATIENCE, estimate=estimate)
            httpx.Client(transport=transport, timeout=PATIENCE).post(VENDOR, content="{}")

        with self.assertNoLogs("sluice_client"):
            post("slot")
            post("stubborn", len)
        with self.assertLogs("sluice_client") as logs:
            post("stubborn")
            post("stubborn")
        self.assertEqual(["stubborn/tokens" in line for line in logs.output], [True])

    def test_another_spelling_of_a_header(self) -> None:
        with self.assertRaisesRegex(RejectedError, "another spelling") as refusal:
            self.limits.check("quota", {"headers": {"X_Work": self.id()}})
        self.assertEqual(refusal.exception.status, 400)
        self.limits.check("quota", {"headers": {"X_Work": self.id(), "X-Work": self.id()}}, wait=PATIENCE)

    def test_a_cost_that_never_fits(self) -> None:
        with self.assertRaisesRegex(DeniedError, "costs 11, but the burst is 10"):
            self.limits.check("quota", self.request, cost=11, wait=PATIENCE)

    def test_only_a_timeout_keeps_a_slot(self) -> None:
        @AsyncClient(timeout=PATIENCE).hold("stubborn", self.request, wait=PATIENCE)
        async def fail(error: Exception) -> None:
            raise error

        for error, kept in [
            (ValueError(), 0),
            (httpx.ConnectError(""), 0),
            (httpx.ConnectTimeout(""), 0),
            (httpx.ReadTimeout(""), 2),
            (TimeoutError(), 4),
            (RpcError("UNAVAILABLE"), 4),
            (RpcError("DEADLINE_EXCEEDED"), 6),
            (RpcError("CANCELLED"), 8),
            (ExceptionGroup("", [ValueError()]), 8),
            (ExceptionGroup("", [ValueError(), RpcError("DEADLINE_EXCEEDED")]), 10),
        ]:
            with self.assertRaises(RuntimeError), self.limits.hold("stubborn", self.request, wait=PATIENCE):
                raise RuntimeError("as an SDK wraps it") from error
            self.assertRaises(type(error), asyncio.run, fail(error))
            self.assertEqual(self.used("stubborn")[0], kept, repr(error))

    def test_credits_have_a_balance(self) -> None:
        request: Request = {"path": "/python"}
        with Client(os.environ["PREPAID_URL"], timeout=PATIENCE) as limits:
            self.assertEqual(limits.check("prepaid", request, cost=3).limit, "prepaid/yearly.credits")
            _, credit = limits.balance("prepaid", request)
        self.assertEqual((credit.limit, credit.left, credit.reset_at), ("prepaid/yearly.credits", 7, None))

    def test_the_balance_of_an_unknown_domain(self) -> None:
        self.assertRaises(UnknownDomainError, self.limits.balance, "misspelled")

    def test_the_fake(self) -> None:
        fake = FakeClient()
        fake.deny("other")
        with fake.hold("vendor", {"headers": FlaskHeaders()}, cost=5, wait=600) as hold:
            hold.report(cost=3)
        self.assertEqual(
            fake.calls, [FakeCall("hold", "vendor", {"headers": {"X-Work": "flask"}}, 5, {"cost": 3})]
        )
        self.assertRaises(DeniedError, fake.check, "other", wait=600)
        fake.allow()
        self.assertEqual(fake.check("other").outcome, "admitted")

    def test_a_transport_holds_its_turn_until_the_body_has_ended(self) -> None:
        slots = []

        def body() -> Iterator[bytes]:
            yield b'{"usage": {"input_tokens": 3, "output_to'
            slots.append(self.used("slot")[0])
            yield b'kens": 4}}'

        base = httpx.MockTransport(lambda _: httpx.Response(200, content=body()))
        transport = self.limits.transport("slot", self.request, wait=PATIENCE, estimate=len, base=base)
        httpx.Client(transport=transport).post(VENDOR, content="{}")
        self.assertEqual((slots, self.used("slot")), ([1], [0, 7]))

    def test_a_stream_that_nobody_closes_returns_its_slot(self) -> None:
        request = httpx.Request("POST", VENDOR, json={"stream": True})
        transport = self.limits.transport("slot", self.request, wait=PATIENCE)
        left = [transport.handle_request(request) for _ in range(2)]
        self.assertTrue(all(b"[DONE]" in response.read() for response in left))

        async def call() -> None:
            transport = AsyncClient(timeout=PATIENCE).transport("slot", self.request, wait=PATIENCE)
            for response in [await transport.handle_async_request(request) for _ in range(2)]:
                self.assertIn(b"[DONE]", await response.aread())

        asyncio.run(call())

    def test_a_transport_keeps_the_estimate_of_an_unread_body(self) -> None:
        fake = FakeAsyncClient()

        async def call() -> None:
            transport = fake.transport("slot", wait=PATIENCE, estimate=lambda _: 100)
            async with httpx.AsyncClient(transport=transport, timeout=PATIENCE) as vendor:
                await vendor.post(VENDOR)
                async with vendor.stream("POST", VENDOR, json={"stream": True}):
                    pass

        asyncio.run(call())
        self.assertEqual([call.report["cost"] for call in fake.calls], [7, 100])


unittest.main()
