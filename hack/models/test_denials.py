"""With onDeny, the SDKs see denials and quotas as if the provider had sent them."""

import time
from collections.abc import Callable
from typing import TypeVar

import anthropic
import openai

from client import Case, Client

Error = TypeVar("Error", openai.APIStatusError, anthropic.APIStatusError)


class Denials(Case):
    def broke(self, name: str) -> Client:
        """Returns a client that has used up a budget."""
        c = self.client(f"/{name}")
        c.chat(20_000)
        c.paid(f"tokens/{name}", 20_050)
        return c

    def denial(self, kind: type[Error], call: Callable[[], object]) -> Error:
        """An enforcer that has not heard of the last settlement yet lets the SDK retry, but only briefly."""
        began = time.monotonic()
        with self.assertRaises(kind) as raised:
            call()
        self.assertLess(time.monotonic() - began, 2)
        headers = raised.exception.response.headers
        self.assertTrue(headers.get("x-should-retry") == "false" or int(headers["retry-after-ms"]) <= 500)
        return raised.exception

    def test_openai_raises_its_own_error(self) -> None:
        error = self.denial(openai.APIStatusError, self.broke("openai").chat)
        self.assertEqual((error.status_code, error.code), (402, "insufficient_quota"))
        self.assertIn("The budget is used up.", error.message)

    def test_anthropic_raises_its_own_error(self) -> None:
        error = self.denial(anthropic.APIStatusError, self.broke("anthropic").message)
        self.assertIsInstance(error, anthropic.RateLimitError)
        self.assertEqual((error.type, error.api_message), ("rate_limit_error", "The budget is used up."))

    def test_reading_needs_no_budget(self) -> None:
        c = self.client("/openai")
        c.account.output = 20_000
        stored = c.openai.responses.create(model="small", input="Hi")
        c.paid("tokens/openai", 20_000)
        self.assertEqual(c.openai.responses.retrieve(stored.id).id, stored.id)
        self.assertEqual([model.id for model in c.openai.models.list()], ["small"])

    def test_quota_headers_are_those_of_the_client(self) -> None:
        for name, limit, remaining in (
            ("openai", "x-ratelimit-limit-tokens", "x-ratelimit-remaining-tokens"),
            ("anthropic", "anthropic-ratelimit-tokens-limit", "anthropic-ratelimit-tokens-remaining"),
        ):
            with self.subTest(name):
                c = self.client(f"/{name}")
                c.chat(3950)
                c.paid(f"tokens/{name}", 4000)
                headers = c.post("/v1/messages", {"max_tokens": 100}).raise_for_status().headers
                self.assertEqual(headers.get(limit), "10000")
                self.assertTrue(0 < int(headers[remaining]) <= 6000, headers)
                self.assertNotIn("777777", headers.values())

    def test_a_hidden_quota_shows_nowhere(self) -> None:
        admitted = self.client("/hidden").post("/v1/messages", {}).raise_for_status()
        error = self.denial(openai.APIStatusError, self.broke("hidden").chat)
        self.assertEqual((error.status_code, error.code), (429, "rate_limit_exceeded"))
        self.assertEqual([h for h in [*admitted.headers, *error.response.headers] if "ratelimit" in h], [])
        self.assertNotIn("hidden", error.response.text)
