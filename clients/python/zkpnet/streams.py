"""Server-sent events, and the place where a stream begins."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing, suppress

from .connections import LOST, Answer
from .errors import ZkpnetError


async def read_events(answer: Answer) -> AsyncGenerator[tuple[str, str, str], None]:
    """Reads server-sent events: the id, the name and the data of each."""
    rest, fields = b"", {"id": "", "event": "", "data": ""}
    async with aclosing(answer.body) as body:
        async for piece in body:
            *lines, rest = (rest + piece).split(b"\n")
            for line in lines:
                name, _, value = line.decode().rstrip("\r").partition(":")
                if name in fields:
                    fields[name] = value.removeprefix(" ")
                elif not name and not value and fields["id"]:
                    yield fields["id"], fields["event"], fields["data"]
                    fields |= {"event": "", "data": ""}


async def first_id(answer: Answer) -> str:
    """Reads where a stream begins, and closes it."""
    async with aclosing(read_events(answer)) as events:
        async for event_id, _, _ in events:
            return event_id
    raise EOFError("the stream ended before it began")


class Start:
    """The present place among all events. A stream goes on from there when it is read."""

    def __init__(self, ask: Callable[[], Awaitable[str]]) -> None:
        self._ask = ask
        self._found: str | Exception | None = None
        self._task: asyncio.Task[None] | None = None

    async def find(self) -> None:
        """Asks the service. The reader of the stream gets the error."""
        try:
            self._found = await self._ask()
        except (ZkpnetError, *LOST) as error:
            self._found = error

    def find_soon(self, pending: set[asyncio.Task[None]]) -> None:
        """Asks in the background, if an event loop runs. `pending` has that task meanwhile."""
        with suppress(RuntimeError):
            self._task = asyncio.get_running_loop().create_task(self.find())
            pending.add(self._task)
            self._task.add_done_callback(pending.discard)

    async def place(self) -> str | None:
        """Returns the id that was found, or None if the service was not asked."""
        if self._task:
            await self._task
        if isinstance(self._found, Exception):
            raise self._found
        return self._found
