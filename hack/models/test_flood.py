"""A client without quota floods one enforcer with large bodies. Each name may log in twice."""

import collections
import contextlib
import http.client
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from client import Case, Client
from server import PATIENCE

PATH = "/flood"
SECONDS = 8
STREAMS = 100


class Flood(Case):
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
        ledger = self.stage.start_login_server()
        attacker, login = self.client("/login/go"), {"username": "eve"}
        self.assertEqual([attacker.post(PATH, login).status_code for _ in range(3)], [200, 200, 429])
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
                    others.append([c.post(PATH, login).status_code for _ in range(3)])
            finally:
                done.set()
        statuses = sum((f.result() for f in floods), collections.Counter[int]())
        print(f"the flood got {dict(statuses)}, and {len(others)} other clients logged in")
        lines = map(json.loads, ledger.read_text().splitlines())
        self.assertEqual(sum(len(n["names"]) for n in lines if n["client"] == attacker.authorization), 2)
        self.assertLessEqual(set(statuses), {429, 503})
        self.assertGreater(statuses.total(), 0)
        self.assertEqual(others, [[200, 200, 429]] * len(others))
