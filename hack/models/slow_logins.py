"""Draws logins whose clients pause, or hang up in the middle of a name."""

import random
from dataclasses import dataclass

from drawn import FORM, MULTIPART, Fields, multipart

NAMES = ["alice", "alice", "alice", "alice2", "bob", "mallory"]  # the policy denies mallory
KEYS = ["username"] * 6 + ["Username"]


def as_json(fields: Fields, _: random.Random) -> tuple[str, str]:
    return "application/json", "{" + ",".join(f'"{key}":"{value}"' for key, value in fields) + "}"


def as_form(fields: Fields, r: random.Random) -> tuple[str, str]:
    label = r.choice(["", "; charset=ISO-8859-1"])
    body = r.choice("&&&&&;").join(f"{key}={value}" for key, value in fields)
    return FORM + label, body.replace("u", r.choice(["u", "%75"]))


def as_multipart(fields: Fields, _: random.Random) -> tuple[str, str]:
    return MULTIPART, multipart(fields)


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
