"""A model server with the APIs of OpenAI, Anthropic, Gemini and Ollama, whose behaviour the tests set."""

import base64
import collections
import contextlib
import hashlib
import json
import threading
import time
import uuid
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from answers import SENTENCE, TOKENS, Answer, Json

PATIENCE = 20  # seconds; only a test that fails waits this long

# The operator's own quota at the provider.
PROVIDER_QUOTA = {"x-ratelimit-remaining-tokens": "777777", "anthropic-ratelimit-tokens-remaining": "777777"}


@dataclass
class Account:
    """How the server treats one API key, and what it has seen of it."""

    output: int = 50  # tokens of each answer
    delay: float = 0  # seconds before each answer
    stall_after: int | None = None  # events; the server then waits for the client to leave. 0: no headers
    hang_up: bool = False  # instead of waiting
    gate: threading.Event | None = None  # answers wait for it
    finished: bool = False  # background responses are

    begun: list[str] = field(default_factory=list)  # paths
    chunked: list[str] = field(default_factory=list)  # those without a Content-Length
    ended: list[str] = field(default_factory=list)
    received: list[Json] = field(default_factory=list)  # the requests that an application could act on
    stored: dict[str, tuple[Answer, bool]] = field(default_factory=dict)  # responses; True: in the background


class ModelServer(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.accounts: dict[str, Account] = collections.defaultdict(Account)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: ModelServer

    def log_message(self, *_: object) -> None:
        pass

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # Envoy resets the requests that are denied or left
            super().handle()

    def do_GET(self) -> None:
        self.account = self.server.accounts[self.headers.get("authorization", "")]
        name = self.path.rpartition("/")[2]
        if self.headers.get("upgrade"):
            self.serve_socket()
        elif name in self.account.stored:
            answer, background = self.account.stored[name]
            status = "in_progress" if background and not self.account.finished else "completed"
            self.send_json(answer.response(name, status, background))
        else:
            self.send_json({"object": "list", "data": [{"id": "small", "object": "model"}]})

    def do_POST(self) -> None:
        self.account = self.server.accounts[self.headers.get("authorization", "")]
        self.account.begun.append(self.path)
        if "content-length" not in self.headers:
            self.account.chunked.append(self.path)
        try:
            body, whole = self.read_body()
            request = self.parse(body)
            if request is not None:
                self.account.received.append(request)
        finally:
            self.account.ended.append(self.path)
        if not whole:
            self.close_connection = True
            return
        time.sleep(self.account.delay)
        if self.account.gate:
            self.account.gate.wait(PATIENCE)
        if self.account.stall_after == 0:
            self.stall()
        else:
            self.route(request or {}, self.answer_to(request or {}, body))

    def read_body(self) -> tuple[bytes, bool]:
        """Returns all that has arrived, and whether the body has ended properly."""
        chunks: list[bytes] = []
        left = int(self.headers.get("content-length", -1))
        with contextlib.suppress(ConnectionError, ValueError):
            if left >= 0:
                while left and (chunk := self.rfile.read1(left)):
                    chunks.append(chunk)
                    left -= len(chunk)
            else:
                while size := int(self.rfile.readline(), 16):
                    chunks.append(self.rfile.read(size))
                    self.rfile.readline()
                left = len(self.rfile.readline().strip())
        return b"".join(chunks), left == 0

    def parse(self, body: bytes) -> Json | None:
        """Accepts a body as soon as its content is complete, as a parser of streams does."""
        if boundary := self.headers.get_boundary():
            model = body.partition(b'name="model"\r\n\r\n')[2].partition(b"\r\n")[0]
            return {"model": model.decode()} if f"--{boundary}--".encode() in body else None
        try:
            return dict(json.JSONDecoder().raw_decode(body.decode())[0])
        except ValueError:
            return None

    def answer_to(self, request: Json, body: bytes) -> Answer:
        tokens = body.count(SENTENCE.encode()) * len(TOKENS)
        return Answer(request.get("model", ""), tokens, self.account.output)

    def route(self, request: Json, answer: Answer) -> None:
        stream = request.get("stream")
        match self.path.partition("?")[0].replace(":", "/").rpartition("/")[2]:
            case "completions" if stream:
                self.send_events(answer.chat_events(request.get("stream_options", {}).get("include_usage")))
            case "completions":
                self.send_json(answer.chat())
            case "responses" if stream:
                self.send_events(answer.response_events("resp_1"))
            case "responses":
                name, background = f"resp_{uuid.uuid4().hex}", request.get("background", False)
                self.account.stored[name] = answer, background
                self.send_json(answer.response(name, "queued" if background else "completed", background))
            case "messages" if stream:
                self.send_events(answer.message_events())
            case "messages":
                self.send_json(answer.message())
            case "embeddings":
                self.send_json(answer.embeddings())
            case "transcriptions":
                self.send_json(answer.transcription())
            case "count_tokens" | "input_tokens":
                self.send_json({"input_tokens": answer.input})
            case "generateContent":
                self.send_json(answer.gemini())
            case "streamGenerateContent":
                self.send_events(answer.gemini_events())
            case "chat":
                self.send_events(answer.ollama_events(), "application/x-ndjson")
            case _:
                self.send_json({})

    def send_head(self, headers: dict[str, str], status: int = 200) -> None:
        self.send_response(status)
        for name, value in (headers | PROVIDER_QUOTA).items():
            self.send_header(name, value)
        self.end_headers()

    def send_json(self, value: Json) -> None:
        body = json.dumps(value).encode()
        self.send_head({"content-type": "application/json", "content-length": str(len(body))})
        self.wfile.write(body)

    def send_events(self, events: list[Json | str], content_type: str = "text/event-stream") -> None:
        self.send_head({"content-type": content_type, "transfer-encoding": "chunked"})
        for event in events[: self.account.stall_after]:
            data = event if isinstance(event, str) else json.dumps(event)
            name = f"event: {event['type']}\n" if isinstance(event, dict) and "type" in event else ""
            chunk = f"{name}data: {data}\n\n" if content_type == "text/event-stream" else f"{data}\n"
            self.wfile.write(f"{len(chunk):x}\r\n{chunk}\r\n".encode())
        if self.account.stall_after is None:
            self.wfile.write(b"0\r\n\r\n")
        else:
            self.stall()

    def stall(self) -> None:
        self.close_connection = True
        if not self.account.hang_up:
            self.rfile.read(1)

    def serve_socket(self) -> None:
        """Answers each message with the events of a response."""
        key = self.headers["sec-websocket-key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        accept = base64.b64encode(hashlib.sha1(key.encode()).digest()).decode()
        self.send_head({"upgrade": "websocket", "connection": "upgrade", "sec-websocket-accept": accept}, 101)
        self.close_connection = True
        while message := self.read_message():
            request = json.loads(message)
            self.account.received.append(request)
            for event in self.answer_to(request, message).response_events(f"resp_{uuid.uuid4().hex}"):
                data = json.dumps(event).encode()
                length = bytes([len(data)]) if len(data) < 126 else b"\x7e" + len(data).to_bytes(2)
                self.wfile.write(b"\x81" + length + data)
        self.wfile.write(b"\x88\x02\x03\xe8")  # a normal closure

    def read_message(self) -> bytes | None:
        head = self.rfile.read(2)
        if len(head) < 2 or head[0] != 0x81:
            return None
        length = head[1] & 0x7F
        if length >= 126:
            length = int.from_bytes(self.rfile.read(2 if length == 126 else 8))
        mask = self.rfile.read(4)
        return bytes(byte ^ mask[i % 4] for i, byte in enumerate(self.rfile.read(length)))
