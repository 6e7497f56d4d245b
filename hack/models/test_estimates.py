"""A call whose usage is not known pays an estimate from its own request and response."""

import contextlib
import http.client
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import openai

from answers import text
from client import Case, Client
from stage import eventually

OUTPUT = 400


def leave_before_the_first_byte(c: Client, api: str, prompt: str) -> None:
    """The SDKs can leave this early only by a timeout, which would race with the server."""
    c.account.stall_after = 0
    request = {"model": "small", "stream": True, "max_tokens": 32_000}
    body = request | {"input" if api == "responses" else "messages": [{"role": "user", "content": prompt}]}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", c.stage.port)) as connection:
        headers = {"authorization": c.authorization, "content-type": "application/json"}
        connection.request("POST", f"{c.prefix}/v1/{api}", json.dumps(body), headers)

        def arrived() -> None:
            assert c.account.received, "the server has not got the request"

        eventually(arrived)


def leave_after(c: Client, api: str, prompt: str, tokens: int) -> None:
    """With one more than OUTPUT, the client sees that the text has ended, but not the usage."""
    events = c.account.stall_after = {"chat/completions": 0, "responses": 1, "messages": 2}[api] + tokens
    if api == "messages":
        stream = c.anthropic.messages.create(
            model="small", max_tokens=32_000, messages=[{"role": "user", "content": prompt}], stream=True
        )
        with stream:
            assert len(list(itertools.islice(stream, events))) == events
        return
    with (
        c.openai.responses.create(model="small", input=prompt, stream=True)
        if api == "responses"
        else c.openai.chat.completions.create(
            model="small", messages=[{"role": "user", "content": prompt}], stream=True
        )
    ) as chunks:
        assert len(list(itertools.islice(chunks, events))) == events


class Estimates(Case):
    def test_leaving_a_stream_pays_half_to_twice(self) -> None:
        """No other test uses the limit, so the first round finds the enforcers new."""
        apis = ["chat/completions", "responses", "messages"]
        points = [(200, 0), (20_000, 0), (200, 5), (10, 200), (10, OUTPUT + 1)]
        left = []
        for rounds in (points, points[:1] + points[2:3]):
            for api, (prompt, output) in itertools.product(apis, rounds):
                c = self.client("/cold")
                c.account.output = OUTPUT
                if output:
                    leave_after(c, api, text(prompt), output)
                else:
                    leave_before_the_first_byte(c, api, text(prompt))
                left.append((c, api, prompt, min(output, OUTPUT)))
            for _ in self.stage.enforcers:
                self.client("/cold").chat(100_000)
        for c, api, prompt, output in left:
            with self.subTest(api=api, prompt=prompt, output=output):
                c.paid("tokens/cold", (prompt + output) / 2, (prompt + output) * 2)

    def test_a_timeout_or_a_reset_is_not_free(self) -> None:
        for prefix, hang_up, status in ("/auto/impatient", False, 504), ("/auto", True, 503):
            with self.subTest(status=status):
                c = self.client(prefix)
                c.account.stall_after = 0
                c.account.hang_up = hang_up
                c.account.delay = 1.5 if hang_up else 0  # the model has worked
                response = c.post("/v1/chat/completions", {"messages": [{"content": text(1000)}]})
                self.assertEqual(response.status_code, status)
                c.paid("tokens/auto", 500, 100_000)

    def test_a_connection_that_closes_at_once_is_free(self) -> None:
        c = self.client("/auto")
        c.account.stall_after = 0
        c.account.hang_up = True
        response = c.post("/v1/chat/completions", {"messages": [{"content": text(1000)}]})
        self.assertEqual(response.status_code, 503)
        c.paid("tokens/auto", 0)

    def test_parallel_requests_reserve_their_maximum(self) -> None:
        c = self.client("/openai")
        c.account.gate = threading.Event()
        self.addCleanup(c.account.gate.set)
        denied = []

        def ask() -> None:
            try:
                c.openai.chat.completions.create(
                    model="small", messages=[{"role": "user", "content": "Hi"}], max_completion_tokens=4900
                )
            except openai.APIStatusError as error:
                denied.append(error.status_code)

        with ThreadPoolExecutor(40) as pool:
            calls = [pool.submit(ask) for _ in range(40)]
            eventually(lambda: self.assertEqual(len(denied) + len(c.account.received), 40))
            balance = c.balance("tokens/openai")
            c.account.gate.set()
        for call in calls:
            call.result()
        self.assertIn(len(c.account.received), (2, 3), balance)
