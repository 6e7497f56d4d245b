"""A client without quota floods one enforcer with large bodies. Each name may log in twice."""

import collections
import contextlib
import http.client
import json
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import ClassVar

import hpack

from client import Case, Client
from server import PATIENCE

PATH = "/flood"
LOGIN = {"username": "eve"}
SECONDS = 8
STREAMS = 100


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    """Returns a frame of HTTP/2."""
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


class Flood(Case):
    ledger: ClassVar[Path]

    @classmethod
    def setUpClass(cls) -> None:
        cls.ledger = cls.stage.start_login_server()

    def used_up(self) -> Client:
        c = self.client("/login/go")
        self.assertEqual([c.post(PATH, LOGIN).status_code for _ in range(3)], [200, 200, 429])
        return c

    def assert_only_the_quota_has_arrived(self, c: Client) -> None:
        lines = map(json.loads, self.ledger.read_text().splitlines())
        self.assertEqual(sum(len(n["fields"]) for n in lines if n["client"] == c.authorization), 2)

    def test_a_burst_of_large_headers(self) -> None:
        c = self.used_up()
        head = f"GET {c.prefix}{PATH}?username=eve HTTP/1.1\r\nhost: shop\r\nauthorization: {c.authorization}"
        request = f"{head}\r\nx-padding: {'x' * 58_000}\r\n\r\n".encode()
        with contextlib.ExitStack() as stack:
            address = "127.0.0.1", self.stage.port
            opened = (socket.create_connection(address, PATIENCE) for _ in range(900))
            connections = list(map(stack.enter_context, opened))
            for connection in connections:
                connection.sendall(request)
            for connection in connections:
                connection.recv(1)
        self.assert_only_the_quota_has_arrived(c)

    def test_bodies_in_tiny_frames(self) -> None:
        data, headers, settings, end_stream, end_headers = 0, 1, 4, 1, 4
        c, streams, encoder = self.used_up(), range(1, 41, 2), hpack.Encoder()
        request = [(":method", "POST"), (":scheme", "http"), (":authority", "shop")]
        request += [(":path", c.prefix + PATH), ("authorization", c.authorization)]
        start = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0, b"")
        start += b"".join(frame(headers, end_headers, s, encoder.encode(request)) for s in streams)
        rest = b"".join(frame(data, 0, s, b" ") for s in streams) * 2500
        rest += b"".join(frame(data, end_stream, s, json.dumps(LOGIN).encode()) for s in streams)

        def send(_: int) -> None:
            with socket.create_connection(("127.0.0.1", self.stage.port), PATIENCE) as connection:
                connection.sendall(start)
                time.sleep(0.3)  # a slow client; Envoy joins what arrives before the first decision
                connection.sendall(rest)
                connection.settimeout(2)
                with contextlib.suppress(OSError):
                    while connection.recv(1 << 16):
                        pass

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(send, range(8)))
        self.assert_only_the_quota_has_arrived(c)

    def flood(self, c: Client, body: bytes, done: threading.Event) -> collections.Counter[int]:
        statuses = collections.Counter[int]()
        headers = {"authorization": c.authorization, "content-type": "application/json"}
        while not done.is_set():
            connection = http.client.HTTPConnection("127.0.0.1", self.stage.port, timeout=PATIENCE)
            with contextlib.closing(connection), contextlib.suppress(ConnectionError):  # after a denial
                connection.request("POST", c.prefix + PATH, body, headers)
                statuses[connection.getresponse().status] += 1
        return statuses

    def test_none_of_the_flood_passes_and_others_are_decided_rightly(self) -> None:
        attacker = self.used_up()
        # The name comes last, so all of a body must be read. Escaped keys take the longest.
        bodies = [
            b"{" + filling * (size // len(filling)) + b'"username":"eve"}'
            for filling in (b'"a":1,', b'"\\n":1,')
            for size in (1 << 20, 4 << 20)
        ]
        done, others = threading.Event(), []
        with ThreadPoolExecutor(STREAMS) as pool:
            chosen = (bodies[i % len(bodies)] for i in range(STREAMS))
            floods = [pool.submit(self.flood, attacker, body, done) for body in chosen]
            try:
                end = time.monotonic() + SECONDS
                while time.monotonic() < end:
                    c = self.client("/login/go")
                    others.append([c.post(PATH, LOGIN).status_code for _ in range(3)])
            finally:
                done.set()
        statuses = sum((f.result() for f in floods), collections.Counter[int]())
        print(f"the flood got {dict(statuses)}, and {len(others)} other clients logged in")
        self.assert_only_the_quota_has_arrived(attacker)
        self.assertLessEqual(set(statuses), {429, 503})
        self.assertGreater(statuses.total(), 0)
        self.assertEqual(others, [[200, 200, 429]] * len(others))
