"""Splits long lists of tasks into the batches that the service takes."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from .errors import ApiError, ZkpnetError

BATCH_MAX = 100
# Of the 128 characters that the service takes, the batch's place needs seven.
SPLIT_KEY_MAX = 121

Post = Callable[[Mapping[str, Any], str | None], Awaitable[list[str]]]
"""Sends a batch with an idempotency key, and returns the ids of its tasks."""


async def submit_all(post: Post, tasks: Sequence[Mapping[str, Any]], key: str | None) -> list[str]:
    """Sends the batches one after the other. An error has the ids that were stored before it."""
    task_ids: list[str] = []
    for first in range(0, len(tasks), BATCH_MAX):
        own_key = _key_of_batch(key, first) if key and len(tasks) > BATCH_MAX else key
        try:
            task_ids += await post({"tasks": tasks[first : first + BATCH_MAX]}, own_key)
        except ZkpnetError as error:
            error.task_ids = task_ids
            if first and isinstance(error, ApiError):
                _renumber(error, first)
            raise
    return task_ids


def _key_of_batch(key: str, first: int) -> str:
    stem = hashlib.sha256(key.encode()).hexdigest() if len(key) > SPLIT_KEY_MAX else key
    return f"{stem}#{first:06}"


def _renumber(error: ApiError, first: int) -> None:
    """Makes an error name the tasks by their places in the whole list."""

    def moved(text: str) -> str:
        return re.sub(r"^tasks\[(\d+)\]", lambda found: f"tasks[{int(found[1]) + first}]", text)

    error.args, error.detail = (moved(str(error)),), moved(error.detail)
    error.field = error.field and moved(error.field)
    for each in error.errors:
        each.update({name: moved(each[name]) for name in ("field", "detail") if each.get(name)})
