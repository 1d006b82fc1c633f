"""Adds a circuit: uploads its files in pieces, and waits while the service checks them."""

from __future__ import annotations

import hashlib
import os
import time
from collections.abc import Awaitable, Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any, BinaryIO, Protocol, cast

from .errors import ApiError, ZkpnetError
from .files import File, open_file
from .types import Circuit

PIECE_BYTES = 4 << 20
"""Services accept bodies of 10 MiB by default."""
ASKED_BYTES_MIN = 64 << 20
"""A smaller file is read faster than the service can be asked about it."""
SETBACKS_MAX = 3
"""How many pieces of one file may be sent without progress."""
CHECK_SECONDS_MAX = 3600
"""How long the service may take to check a circuit."""


class Call(Protocol):
    """Sends a request, and repeats it for some seconds if there is no response."""

    async def __call__(
        self, method: str, path: str, body: object = None, headers: Mapping[str, str] | None = None
    ) -> dict[str, Any]:
        """Returns the body of the response."""


@dataclass(frozen=True)
class Uploader:
    """Sends circuits through the connections of a client."""

    call: Call
    sleep: Callable[[float], Awaitable[None]]

    async def add(
        self, name: str, files: Mapping[str, File | None], options: Mapping[str, object]
    ) -> Circuit:
        """Uploads the files, which are named by their kind, and adds them as a circuit."""
        given = {kind: file for kind, file in files.items() if file is not None}
        chosen = {option: value for option, value in options.items() if value is not None}
        is_choice = not given and ("check_inputs" in chosen or "keep_inputs" in chosen)
        if "r1cs" not in given and "zkey" not in given and not is_choice:
            raise TypeError("a circuit needs `zkey` or `r1cs`")
        body: dict[str, object] = {"name": name, **chosen}
        with ExitStack() as stack:
            # A wrong path is reported before gigabytes are sent.
            opened = {kind: stack.enter_context(open_file(file)) for kind, file in given.items()}
            for kind, file in opened.items():
                await self._check_size(kind, file)
            for kind, file in opened.items():
                body[kind] = await self._upload(kind, file)
        added = await self._checked(body)
        del added["success"], added["request_id"]
        return cast("Circuit", added)

    async def _check_size(self, kind: str, file: BinaryIO) -> None:
        """Raises ApiError if the service takes no file of this size. The file is not read."""
        size = file.seek(0, os.SEEK_END)
        file.seek(0)
        if size > ASKED_BYTES_MIN:
            await self.call("GET", f"uploads/{0:064}?bytes={size}&kind={kind}")

    async def _upload(self, kind: str, file: BinaryIO) -> str:
        """Sends the part of a file that the service lacks. Returns the file's digest."""
        digest, total = await self._digest(file), file.tell()
        if total == 0:
            raise ValueError(f"the file for `{kind}` is empty")
        path, setbacks = f"uploads/{digest}", 0
        state = await self.call("GET", path)
        while not state["complete"]:
            # If the service has all bytes but has not stored them safely, the last is sent again.
            first = min(state["received"], total - 1)
            file.seek(first)
            piece = file.read(min(PIECE_BYTES, total - first))
            headers = {
                "Content-Type": "application/octet-stream",
                "Content-Range": f"bytes {first}-{first + len(piece) - 1}/{total}",
            }
            failure = ZkpnetError(f"the upload of `{kind}` makes no progress")
            try:
                state = await self.call("PUT", path, piece, headers)
            except ApiError as refused:
                # After a lost response or a new leader, the service expects another piece.
                if refused.field != "digest":
                    raise
                failure, state = refused, await self.call("GET", path)
            if not state["complete"] and min(state["received"], total - 1) <= first:
                setbacks += 1
                if setbacks > SETBACKS_MAX:
                    raise failure
        return digest

    async def _digest(self, file: BinaryIO) -> str:
        digest = hashlib.sha256()
        while piece := file.read(PIECE_BYTES):
            digest.update(piece)
            # Other coroutines must run while a large file is read.
            await self.sleep(0)
        return digest.hexdigest()

    async def _checked(self, body: Mapping[str, object]) -> dict[str, Any]:
        """Repeats the request while the service checks the files."""
        deadline = time.monotonic() + CHECK_SECONDS_MAX
        while True:
            try:
                return await self.call("POST", "circuits", body)
            except ApiError as refused:
                is_busy = refused.status in (408, 502, 503, 504) and refused.code != "storage_low"
                if not is_busy or time.monotonic() > deadline:
                    raise
            await self.sleep(1)
