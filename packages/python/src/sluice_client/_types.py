"""What a caller sends and gets."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, Protocol, TypedDict


class Headers(Protocol):
    """Headers that are no Mapping, such as Flask's."""

    def keys(self) -> Iterable[str]: ...

    def __getitem__(self, name: str, /) -> str | None: ...


Usage = Mapping[str, int | str]
"""What a language model uses: the tokens input, cachedInput, cacheWrite and output, and the model."""

USAGE_FIELDS = ["input", "cachedInput", "cacheWrite", "output", "model"]


def check_usage(usage: Usage | None) -> None:
    for name in (usage or {}).keys() - USAGE_FIELDS:
        raise ValueError(f"usage has the field {name!r}: use {', '.join(USAGE_FIELDS)}")


class Request(TypedDict, total=False):
    """A request to limit, as in the HTTP API. Set the fields that the limits of its domain read."""

    method: str
    host: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str] | Headers
    source: Mapping[str, str]
    jwt: Mapping[str, Any]
    json: Mapping[str, Any]
    route: Mapping[str, str]
    descriptors: Sequence[Mapping[str, Any]]


@dataclass(frozen=True)
class Decision:
    """The answer for a request that may go on."""

    outcome: Literal["admitted", "not_limited", "failed_open", "unknown_domain"]

    limit: str | None = None
    """The name of the limit that decided, as POLICY/LIMIT."""

    remaining: int | None = None
    """The tokens or slots that this limit has left."""

    headers: Mapping[str, str] = field(default_factory=dict)
    """RateLimit and similar headers, which you can pass on to your caller."""


@dataclass(frozen=True)
class Balance:
    """What a client has of one limit. The numbers are None if it is denied or unlimited."""

    limit: str
    """The name of the limit, as POLICY/LIMIT. Its prepaid credits are POLICY/LIMIT.credits."""

    quota: int | None = None
    used: int | None = None
    held: int | None = None
    left: int | None = None

    reset_at: datetime | None = None
    """When the client has its whole quota again. Credits never renew."""

    approximate: bool = False
    """Whether this is only what one enforcer knows."""

    deny: bool = False
    unlimited: bool = False
    shadow: bool = False
    descriptor: int | None = None
