"""A call that runs to its end pays exactly its usage, and its client notices nothing."""

from collections.abc import Callable

from openai.resources.responses.responses import ResponsesConnection
from websockets.exceptions import ConnectionClosed

from answers import Json, text
from client import Case, Client

AUTO = "tokens/auto"
PROMPT = text(100)  # each answer has 50 more tokens


def chat_stream(c: Client) -> str:
    stream = c.openai.chat.completions.create(
        model="small", messages=[{"role": "user", "content": PROMPT}], stream=True
    )
    return "".join(chunk.choices[0].delta.content or "" for chunk in stream)


def response_stream(c: Client) -> str:
    stream = c.openai.responses.create(model="small", input=PROMPT, stream=True)
    return "".join(event.delta for event in stream if event.type == "response.output_text.delta")


def message_stream(c: Client) -> str:
    with c.anthropic.messages.stream(
        model="small", max_tokens=1000, messages=[{"role": "user", "content": PROMPT}]
    ) as stream:
        return stream.get_final_text()


def transcription(c: Client) -> str:
    return c.openai.audio.transcriptions.create(model="small", file=("talk.mp3", PROMPT.encode())).text


def respond(socket: ResponsesConnection, tokens: int) -> None:
    socket.send({"type": "response.create", "model": "small", "input": text(tokens)})
    while socket.recv().type != "response.completed":
        pass


class Usage(Case):
    def test_the_sdks_share_one_counter(self) -> None:
        calls: dict[str, Callable[[Client], str | None]] = {
            "chat": lambda c: c.chat().choices[0].message.content,
            "chat stream": chat_stream,
            "response": lambda c: c.openai.responses.create(model="small", input=PROMPT).output_text,
            "response stream": response_stream,
            "transcription": transcription,
            "message": lambda c: "".join(b.text for b in c.message().content if b.type == "text"),
            "message stream": message_stream,
        }
        c = self.client("/auto")
        for name, call in calls.items():
            self.assertEqual((call(c) or "").split(), text(50).split(), name)
        c.openai.embeddings.create(model="small", input=PROMPT)
        c.paid(AUTO, 150 * len(calls) + 100)

    def test_gemini_and_ollama(self) -> None:
        c = self.client("/auto")
        contents: Json = {"contents": [{"parts": [{"text": PROMPT}]}]}
        c.post("/v1beta/models/small:generateContent", contents).raise_for_status()
        c.post("/v1beta/models/small:streamGenerateContent?alt=sse", contents).raise_for_status()
        c.post("/api/chat", {"model": "small", "messages": [{"content": PROMPT}]}).raise_for_status()
        c.paid(AUTO, 450)

    def test_a_client_that_asks_for_the_usage_gets_it(self) -> None:
        c = self.client("/auto")
        *_, last = c.openai.chat.completions.create(
            model="small",
            messages=[{"role": "user", "content": PROMPT}],
            stream=True,
            stream_options={"include_usage": True},
        )
        self.assertEqual(last.usage and last.usage.total_tokens, 150)
        c.paid(AUTO, 150)

    def test_policies_with_different_formats(self) -> None:
        c = self.client("/two")
        chat_stream(c)
        message_stream(c)
        c.paid("first/tokens", 300)
        c.paid("second/tokens", 300)

    def test_calls_without_model_work_are_free(self) -> None:
        self.client("/auto").chat(100_000)
        c = self.client("/auto")
        stored = c.openai.responses.create(model="small", input=PROMPT)
        for _ in range(3):
            c.openai.models.list()
            c.openai.responses.retrieve(stored.id)
            c.openai.responses.input_tokens.count(model="small", input=PROMPT)
            c.anthropic.messages.count_tokens(model="small", messages=[{"role": "user", "content": PROMPT}])
        c.chat(1000)  # once this shows in the balance, so do the calls before it
        c.paid(AUTO, 150 + 1050)

    def test_a_background_response_pays_once(self) -> None:
        c = self.client("/auto")
        c.account.output = 7000
        queued = c.openai.responses.create(
            model="small", input=PROMPT, max_output_tokens=9000, background=True
        )
        self.assertEqual(c.openai.responses.retrieve(queued.id).status, "in_progress")
        c.paid(AUTO, 50, 9000 + 200)
        c.account.finished = True
        for _ in range(6):  # Envoy asks the enforcers in turn
            self.assertEqual(c.openai.responses.retrieve(queued.id).status, "completed")
        c.chat(1000)
        c.paid(AUTO, 7100 + 8000)

    def test_a_socket_pays_for_each_response(self) -> None:
        c = self.client("/auto")
        with c.openai.responses.connect() as socket:
            for _ in range(3):
                respond(socket, 100)
        c.paid(AUTO, 450)

    def test_a_socket_closes_when_the_budget_is_used_up(self) -> None:
        c = self.client("/openai")
        with c.openai.responses.connect() as socket:
            for _ in range(3):
                respond(socket, 3950)
            c.paid("tokens/openai", 12_000)
            with self.assertRaises(ConnectionClosed) as closed:
                for _ in range(2):  # the front end may learn of the debt only with the next response
                    respond(socket, 3950)
        self.assertEqual(closed.exception.rcvd and closed.exception.rcvd.code, 1008)
