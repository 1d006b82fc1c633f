"""What can go wrong."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .types import Task


class ZkpnetError(Exception):
    """Every error of this package."""

    task_id: str | None = None
    """The task that the error is about, if there is one."""
    task_ids: Sequence[str] = ()
    """The tasks that `submit_batch` or `prove_all` had stored before the error."""

    def __reduce__(self) -> tuple[Any, ...]:
        # Process pools pickle errors. By default, that calls `__init__` with the message alone.
        return _restore, (type(self), self.args), vars(self)


def _restore(kind: type[ZkpnetError], args: tuple[Any, ...]) -> ZkpnetError:
    error = kind.__new__(kind)
    error.args = args
    return error


class ApiError(ZkpnetError):
    """The service refused a request."""

    def __init__(self, status: int, problem: Mapping[str, Any], retry_after: int = 0) -> None:
        self.status = status
        """The HTTP status."""
        self.code: str | None = problem.get("code")
        """The kind of error, for programs. None if a proxy answered instead of the service."""
        self.field: str | None = problem.get("field")
        """The field that is wrong, such as `inputs.salt`."""
        self.detail: str = problem.get("detail", f"the answer has the status {status}")
        """What is wrong, for people."""
        self.errors: list[dict[str, str]] = problem.get("errors", [])
        """The `code`, `field` and `detail` of each wrong task of a batch."""
        self.task_id: str | None = problem.get("task_id")
        """The task that `prove` waited for, or that may be stored after `outcome_unknown`."""
        self.request_id: str | None = problem.get("request_id")
        """The request's id in the logs of the service."""
        self.retry_after = retry_after
        """After how many seconds the request may succeed."""
        super().__init__(f"{self.detail} ({self.code or status})")


class ConnectionFailed(ZkpnetError):
    """The service did not answer. A submission may have been stored."""


class TaskFailed(ZkpnetError):
    """A task ended without a proof."""

    def __init__(self, task: Task, tasks: Sequence[Task] = ()) -> None:
        self.task = task
        self.tasks = list(tasks) or [task]
        """All tasks of the call, with the proofs that were made."""
        self.task_id = task.get("task_id")
        super().__init__(task.get("error", f"the task was {task['status']}"))


class WaitTimedOut(ZkpnetError, TimeoutError):
    """The `timeout` of a call is over. Its tasks go on."""


class InvalidMessage(ZkpnetError):
    """A message to a webhook has no valid signature, or is too old."""
