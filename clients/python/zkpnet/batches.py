"""Splits long lists of tasks into the batches that the service takes."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from .errors import ApiError, ZkpnetError

BATCH_MAX = 100

Post = Callable[[Mapping[str, Any], str | None], Awaitable[list[str]]]
"""Sends a batch with an idempotency key, and returns the ids of its tasks."""


async def submit_all(post: Post, tasks: Sequence[Mapping[str, Any]], key: str | None) -> list[str]:
    """Sends the batches one after the other. An error has the ids that were stored before it."""
    task_ids: list[str] = []
    for first in range(0, len(tasks), BATCH_MAX):
        own_key = f"{key}#{first:06}" if key and len(tasks) > BATCH_MAX else key
        try:
            task_ids += await post({"tasks": tasks[first : first + BATCH_MAX]}, own_key)
        except ZkpnetError as error:
            error.task_ids = task_ids
            if first and isinstance(error, ApiError):
                error.add_note(f"`tasks[0]` is the task at index {first}")
            raise
    return task_ids
