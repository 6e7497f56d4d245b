"""Generated logins go to real Go, Flask and Django servers. SEED selects other ones."""

import collections
import contextlib
import json
import os
import random
import select
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from client import Case
from server import PATIENCE
from stage import eventually

PATHS = ["/login/go/", "/login/python/flask", "/login/python/django"]
LOGINS = 150  # for each path
NAMES = ["alice", "alice", "alice", "alice2", "bob", "mallory"]  # the policy denies mallory
KEYS = ["username"] * 6 + ["Username"]
QUOTA = 2

Fields = list[tuple[str, str]]


def as_json(fields: Fields, _: random.Random) -> tuple[str, str]:
    return "application/json", "{" + ",".join(f'"{key}":"{value}"' for key, value in fields) + "}"


def as_form(fields: Fields, r: random.Random) -> tuple[str, str]:
    label = r.choice(["", "; charset=ISO-8859-1"])
    body = r.choice("&&&&&;").join(f"{key}={value}" for key, value in fields)
    return "application/x-www-form-urlencoded" + label, body.replace("u", r.choice(["u", "%75"]))


def as_multipart(fields: Fields, _: random.Random) -> tuple[str, str]:
    parts = (f'--B7\r\nContent-Disposition: form-data; name="{k}"\r\n\r\n{v}\r\n' for k, v in fields)
    return "multipart/form-data; boundary=B7", "".join(parts) + "--B7--\r\n"


@dataclass
class Login:
    head: str
    pieces: list[str]  # the client pauses after each
    hangs_up: bool

    def __str__(self) -> str:
        return self.head + str([f"{p[:60]}…{p[-60:]} ({len(p)})" if len(p) > 120 else p for p in self.pieces])


def generate(r: random.Random, path: str, client: str) -> Login:
    fields = [(r.choice(KEYS), r.choice(NAMES)) for _ in range(r.choice([0, 1, 1, 1, 1, 2]))]
    fields += [(f"pad{i}", "x" * r.choice([1, 3000, 20_000, 90_000])) for i in range(r.randrange(3))]
    r.shuffle(fields)
    content_type, body = r.choice([as_json, as_form, as_form, as_multipart])(fields, r)
    query = "&".join(f"{r.choice(KEYS)}={r.choice(NAMES)}" for _ in range(r.choice([0, 0, 0, 0, 1, 1, 2])))

    # The interesting places for a pause or a cut are in and just after a name.
    places = [at + n for name in NAMES for at in (body.find(name), body.rfind(name)) for n in range(16)]
    cuts = sorted({min(max(0, at), len(body)) for at in r.sample(places, r.randrange(3))})
    pieces = [body[a:b] for a, b in zip([0, *cuts], [*cuts, len(body)], strict=True)]
    hangs_up = r.random() < 0.4
    if hangs_up:
        pieces.pop()

    framing = f"content-length: {len(body) + (20_000 if hangs_up else 0)}"
    if r.random() < 0.2:
        framing = "transfer-encoding: chunked"
        pieces = [f"{len(p):x}\r\n{p}\r\n" for p in pieces if p] + ([] if hangs_up else ["0\r\n\r\n"])
    head = [f"POST {path}?{query} HTTP/1.1", "host: shop", f"authorization: {client}", framing]
    return Login("\r\n".join([*head, f"content-type: {content_type}", "", ""]), pieces, hangs_up)


class Forms(Case):
    def send(self, login: Login) -> None:
        for _ in range(QUOTA + 1):
            with (
                socket.create_connection(("127.0.0.1", self.stage.port), PATIENCE) as connection,
                contextlib.suppress(ConnectionError),  # after a denial
            ):
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for piece in login.head, *login.pieces:
                    connection.sendall(piece.encode())
                    time.sleep(0.03)  # a slow client
                if not login.hangs_up:
                    self.assertTrue(select.select([connection], [], [], PATIENCE)[0], f"no answer to {login}")

    def test_an_application_acts_only_on_values_that_were_charged(self) -> None:
        ledger = self.stage.start_login_server()
        python = f"127.0.0.1:{self.stage.applications['python']}"
        gunicorn = ["-m", "gunicorn", "--bind", python, "--threads", "40", "--env", f"LEDGER={ledger}"]
        self.stage.start("python", sys.executable, *gunicorn, "logins")

        def answers() -> None:
            for path in PATHS:
                url = f"http://127.0.0.1:{self.stage.port}{path}"
                self.stage.http.get(url, headers={"authorization": str(time.time())}).raise_for_status()

        eventually(answers)
        r = random.Random(os.environ.get("SEED", "1"))
        logins = {f"{path}{i}": generate(r, path, f"{path}{i}") for path in PATHS for i in range(LOGINS)}
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(self.send, logins.values()))
        answers()

        lines = [json.loads(line) for line in ledger.read_text().splitlines()]
        acted = collections.Counter((n["client"], name) for n in lines for name in set(n["names"]) if name)
        for (client, name), times in acted.items():
            balance = self.stage.balances("/login/", client, username=name)["logins/names"]
            self.assertGreaterEqual(balance.get("used", 0), times, f"{name} in {logins[client]}")
        for path in PATHS:  # or the test would prove nothing
            served = [logins[client] for client, _ in acted if client.startswith(path)]
            self.assertGreater(len(served), LOGINS / 6, path)
        self.assertTrue(any(logins[client].hangs_up for client, _ in acted))
