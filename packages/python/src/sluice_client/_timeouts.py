"""Recognizes the timeouts of other libraries. They share no base class, so their names have to tell."""

import re

NOT_SENT = re.compile("(Connect|Connection|Pool)Timeout")
SENT = re.compile("(Read|Write)Timeout")
GAVE_UP = re.compile("Timeout|DeadlineExceeded|CancelledError")
GRPC_GAVE_UP = ("DEADLINE_EXCEEDED", "CANCELLED")

MAX_CAUSES = 10  # they can form a cycle


def may_leave_work(error: BaseException | None, depth: int = MAX_CAUSES) -> bool:
    """Reports whether a call has stopped waiting for a server that may still be working."""
    gave_up = False
    for left in reversed(range(depth)):
        if error is None:
            break
        if isinstance(error, BaseExceptionGroup):
            return gave_up or any(may_leave_work(each, left) for each in error.exceptions)
        names = " ".join(kind.__name__ for kind in type(error).__mro__)
        if NOT_SENT.search(names) or isinstance(error, ConnectionRefusedError):
            return False
        if SENT.search(names) or ("RpcError" in names and _grpc_code(error) in GRPC_GAVE_UP):
            return True
        gave_up = gave_up or bool(GAVE_UP.search(names))
        error = error.__cause__ or error.__context__
    return gave_up


def _grpc_code(error: BaseException) -> object:
    """gRPC has one class for all its errors."""
    code = getattr(error, "code", None)
    return getattr(code(), "name", None) if callable(code) else None
