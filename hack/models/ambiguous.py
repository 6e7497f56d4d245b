"""Draws queries and forms that servers read in different ways."""

from random import Random

from drawn import FORM, MULTIPART, Fields, Request, multipart

# The values are already escaped. The policy denies mallory.
VALUES = {
    "username": ["alice", "al%69ce", "bob", "b+b", "b%2Bb", "mallory", ""],
    "q": ["shoes", "+", ""],
    "format": ["csv", "pdf", "p%64f", ""],
    "expand": ["owner", ""],
    "n": ["1", "7", "50"] * 3 + ["50.0", "+50", "%2B50", "050", "5e1", "5_0", "0", "-50", "500", ""],
}


def fields(r: Random, names: list[str]) -> Fields:
    drawn = []
    for name in r.choices(names, k=r.randint(1, 4)):
        escaped = f"%{ord(name[0]):x}{name[1:]}"
        spellings = [name] * 8 + [escaped, name.upper(), name + "[]", name + "%5B%5D", name + "[0]"]
        drawn.append((r.choice(spellings), r.choice(VALUES[name]) + r.choice([""] * 12 + [";", "%", "%zz"])))
    return drawn


def long_list(r: Random, name: str) -> Fields:
    """Sometimes returns many values, behind which an expensive one could hide."""
    return [(name, str(i % 40 + 1)) for i in range(r.choice([0] * 20 + [7, 8, 9, 300]))]


def encode(r: Random, names: list[str]) -> str:
    text = "".join(f"{name}={value}&" for name, value in long_list(r, names[0]))
    for name, value in fields(r, names):
        text += f"{name}={value}" + r.choice(["&"] * 8 + [";", "&&", "&%&"])
    return text[:-1]


def some_names(r: Random) -> list[str]:
    return r.sample(list(VALUES), r.randint(1, 3))


def query(r: Random) -> Request:
    return Request(encode(r, some_names(r)))


def form(r: Random) -> Request:
    names = some_names(r)
    beside = r.choice(["", encode(r, names)])
    parts = multipart(long_list(r, names[0]) + fields(r, names))
    encoded = Request(beside, FORM, encode(r, names))
    return r.choice([encoded, encoded, encoded, Request(beside, MULTIPART, parts), query(r)])
