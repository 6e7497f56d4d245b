"""The clients of the tests. Each has an API key of its own, and so its own counters."""

import functools
import unittest
import uuid
from typing import ClassVar

import anthropic
import httpx2
import openai
from openai.types.chat import ChatCompletion

from answers import Json, text
from stage import Stage, eventually


@functools.cache
def sdks(url: str) -> tuple[openai.OpenAI, anthropic.Anthropic]:
    return openai.OpenAI(base_url=url, api_key="none"), anthropic.Anthropic(base_url=url, api_key="none")


class Client:
    """The SDKs keep all their defaults. The first segment of the path selects limits in policies.yaml."""

    def __init__(self, stage: Stage, prefix: str) -> None:
        key = uuid.uuid4().hex
        self.stage, self.prefix, self.authorization = stage, prefix, f"Bearer {key}"
        self.account = stage.server.accounts[self.authorization]
        envoy = f"http://127.0.0.1:{stage.port}"
        self.url = envoy + prefix
        self.openai = sdks(envoy)[0].with_options(base_url=self.url + "/v1", api_key=key)
        self.anthropic = sdks(envoy)[1].with_options(base_url=self.url, api_key=key)

    def chat(self, tokens: int = 100, model: str = "small") -> ChatCompletion:
        create = self.openai.chat.completions.create
        return create(model=model, messages=[{"role": "user", "content": text(tokens)}])

    def message(self, tokens: int = 100, model: str = "small") -> anthropic.types.Message:
        create = self.anthropic.messages.create
        return create(model=model, max_tokens=1000, messages=[{"role": "user", "content": text(tokens)}])

    def post(self, path: str, body: Json | bytes, headers: dict[str, str] | None = None) -> httpx2.Response:
        headers = {"authorization": self.authorization, "content-type": "application/json"} | (headers or {})
        if isinstance(body, bytes):
            return self.stage.http.post(self.url + path, content=body, headers=headers)
        return self.stage.http.post(self.url + path, json=body, headers=headers)

    def balance(self, limit: str) -> Json:
        return self.stage.balances(self.prefix + "/v1/responses", self.authorization)[limit]

    def paid(self, limit: str, least: float, most: float | None = None) -> None:
        """Waits until nothing is reserved, and the client has paid an amount, or one in a range."""

        def check() -> None:
            balance = self.balance(limit)
            assert not balance.get("held"), f"tokens are still reserved: {balance}"
            assert least <= balance["used"] <= (most or least), f"want {least} to {most or least}: {balance}"

        eventually(check)


class Case(unittest.TestCase):
    stage: ClassVar[Stage]

    def client(self, prefix: str = "") -> Client:
        return Client(self.stage, prefix)
