"""The time that is left for a call. All its requests and pauses share it."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

SINGLE_LOOK_SECONDS = 5
"""A timeout of 0 asks once without waiting for the task. The requests still need some time."""

_DEADLINE = ContextVar("deadline", default=math.inf)


def seconds_left(most: float = math.inf) -> float:
    """The time until the deadline of this thread or task of asyncio, up to `most`."""
    return max(0, min(most, _DEADLINE.get() - time.monotonic()))


@contextmanager
def within(timeout: float | None) -> Iterator[None]:
    """Sets a deadline for the block, unless there is an earlier one."""
    seconds = math.inf if timeout is None else timeout if timeout > 0 else SINGLE_LOOK_SECONDS
    earlier = _DEADLINE.set(min(_DEADLINE.get(), time.monotonic() + seconds))
    try:
        yield
    finally:
        _DEADLINE.reset(earlier)
