"""Limits read request.json. Below /model, each client may ask each model twice."""

import gzip
import itertools
import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import httpx2
import openai

from answers import SENTENCE, Json, text
from client import Case, Client
from server import PATIENCE
from stage import eventually

CHAT = "/v1/chat/completions"
LARGE = 20_000_000


class Bodies(Case):
    def used_up(self, prefix: str = "/model") -> Client:
        """Returns a client that may no longer ask the model "large"."""
        c = self.client(prefix)
        c.chat(model="large")
        c.chat(model="large")
        return c

    def assert_nothing_more_arrived(self, c: Client) -> None:
        c.chat(model="small")
        eventually(lambda: self.assertEqual(len(c.account.begun), len(c.account.ended)))
        self.assertEqual([r.get("model") for r in c.account.received], ["large", "large", "small"])

    def test_a_denial_charges_no_other_limit_and_returns_the_slot(self) -> None:
        c = self.used_up()
        for _ in range(5):
            self.assertRaises(openai.RateLimitError, c.chat, model="large")
        self.assert_nothing_more_arrived(c)
        c.paid("bodies/requests", 3)
        c.paid("bodies/slots", 0)

    def test_nested_fields_in_when_and_cost(self) -> None:
        c = self.client("/tools")

        def call(tool: str, pages: int) -> int:
            params: Json = {"arguments": {"pages": pages}, "name": tool}
            return c.post("/mcp", {"method": "tools/call", "params": params}).status_code

        statuses = [call("search", 7), call("search", 4), call("fetch", 100), call("search", 3)]
        self.assertEqual(statuses + [call("search", 1)], [200, 429, 200, 200, 429])

    def test_the_server_never_gets_a_complete_denied_request(self) -> None:
        c = self.used_up()
        prompt = text(500_000)
        bodies = {
            "small": json.dumps({"model": "large"}),
            "model first": json.dumps({"model": "large", "input": prompt}),
            "model last": json.dumps({"input": prompt, "model": "large"}),
            "padded": json.dumps({"model": "large"}) + " " * 20_000,
        }
        headers = {"authorization": c.authorization, "content-type": "application/json"}
        for (name, body), chunked, http2 in itertools.product(bodies.items(), (False, True), (False, True)):
            data = body.encode()
            content = iter([data[:10], data[10:]]) if chunked else data
            with (
                self.subTest(name, chunked=chunked, http2=http2),
                httpx2.Client(http1=not http2, http2=http2, timeout=PATIENCE) as http,
            ):
                self.assertEqual(http.post(c.url + CHAT, content=content, headers=headers).status_code, 429)
        with self.assertRaises(openai.RateLimitError):
            c.openai.audio.transcriptions.create(model="large", file=("talk.mp3", prompt.encode()))
        self.assert_nothing_more_arrived(c)

    def test_a_route_with_retries_gets_each_byte_once(self) -> None:
        """The router keeps the start of such a body, in the buffer that a paused filter uses too."""

        def parts(c: Client) -> Iterator[bytes]:
            yield b'{"input": "' + b"x" * 20_000
            eventually(lambda: self.assertTrue(c.account.begun))
            yield b'", "model": "large"}'

        for _ in range(6):  # for some of these clients, another enforcer has to answer
            c = self.client("/model/retry")
            self.stage.http.post(c.url + CHAT, content=parts(c), headers={"authorization": c.authorization})
            self.assertEqual(c.account.received, [{"input": "x" * 20_000, "model": "large"}])

    def test_no_disguise_escapes(self) -> None:
        c = self.used_up()
        plain = b'{"model": "large"}'
        for body, headers, status in (
            (b'{"model": "small", "model": "large"}', {}, 400),
            (b'{"model": "small"} {"model": "large"}', {}, 400),
            (b'{"MOD\\u0045L": "large"}', {}, 429),
            (gzip.compress(plain), {"content-encoding": "gzip"}, 415),
            (plain, {"content-type": "text/plain"}, 429),
            (plain, {"content-type": "application/x-www-form-urlencoded"}, 429),
            (b"model=large", {"content-type": "application/x-www-form-urlencoded"}, 429),
        ):
            with self.subTest(body=body, headers=headers):
                self.assertEqual(c.post(CHAT, body, headers).status_code, status)
        self.assert_nothing_more_arrived(c)

    def test_large_requests_pass_with_little_memory(self) -> None:
        tokens = LARGE // len(SENTENCE) * 10
        before = self.stage.peak_memory()
        for prefix in "/model", "/auto":
            c = self.client(prefix)
            usage = c.chat(tokens).usage
            self.assertEqual(usage and usage.prompt_tokens, tokens)
            c.account.received.clear()
        c.paid("tokens/auto", tokens + 50)
        c = self.client("/model")
        c.openai.audio.transcriptions.create(model="small", file=("talk.mp3", bytes(LARGE)))
        self.assertEqual(c.account.received, [{"model": "small"}])
        growth = [after - earlier for after, earlier in zip(self.stage.peak_memory(), before, strict=True)]
        self.assertLess(max(growth), LARGE, growth)

    def test_a_small_request_has_its_length(self) -> None:
        c = self.client("/auto")
        for stream in False, True:
            self.assertEqual(c.post(CHAT, {"model": "small", "stream": stream}).status_code, 200)
        self.assertEqual(c.account.chunked, [])
        self.assertEqual(c.account.received[1]["stream_options"], {"include_usage": True})

    def test_a_queue_beside_a_limit_that_reads_the_body(self) -> None:
        c = self.client("/model/queue")
        c.account.gate = threading.Event()
        with ThreadPoolExecutor(3) as pool:
            calls = [pool.submit(c.post, CHAT, {"model": "large"}) for _ in range(3)]
            try:
                eventually(lambda: self.assertEqual((len(c.account.received), self.stage.waiting()), (1, 2)))
            finally:
                c.account.gate.set()
        self.assertEqual(sorted(call.result().status_code for call in calls), [200, 200, 429])
        self.assert_nothing_more_arrived(c)
