"""The client: `AsyncClient` for asyncio, and `Client` without it."""

from __future__ import annotations

import asyncio
import json
import math
import os
import random
import secrets
import time
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import aclosing, contextmanager
from datetime import date, datetime
from functools import partial, update_wrapper
from itertools import chain, repeat
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, cast
from urllib.parse import quote, urlencode

from .batches import BATCH_MAX, submit_all
from .circuits import Uploader
from .connections import (
    LOST,
    SILENCE_MAX,
    Answer,
    Asyncio,
    Blocking,
    Body,
    Connections,
    Server,
    Upload,
)
from .deadline import seconds_left, within
from .errors import ApiError, ConnectionFailed, TaskFailed, WaitTimedOut, ZkpnetError
from .files import File
from .forms import as_json
from .leader import find_leader
from .streams import Start, first_id, read_events
from .types import (
    CheckInputs,
    Circuit,
    ExportAnswer,
    Format,
    JobChange,
    JobCounts,
    JobResult,
    NewWebhook,
    ProveRequest,
    Reset,
    ResultsAnswer,
    SnarkjsResult,
    Status,
    Submission,
    Task,
    TaskChanged,
    UsageTotalsAnswer,
)
from .witnesses import has_binary_witness, in_base64, submit_witness

P = ParamSpec("P")
T = TypeVar("T")

_BUSY = (408, 429, 502, 503, 504)
_LEADER_SECONDS = 10
"""How long a leader's address is used without a check. It may pass to another service."""
_ENDED = ("completed", "failed", "cancelled")
_RESENDS_MAX = 3
"""How often a task whose inputs were lost with a leader is sent again."""
_REPLAYED = "idempotent-replayed"
_PLAIN_ADVICE = "; if it serves plain HTTP, begin its address with http://"
_TOO_LATE = "there was no result within the timeout"


class AsyncClient:
    """A client of the service, for asyncio.

    `server` and `api_key` are by default those of the variables `ZKPNET_SERVER` and
    `ZKPNET_API_KEY`. `ca_file` has the certificate of an authority of your own, and is by default
    that of `ZKPNET_CA_FILE`. A bare HOST:PORT means HTTPS, except on loopback without a CA file.

    If the service is busy or does not answer, a request is repeated for `retry_seconds`. A
    submission has an idempotency key, so that no task is stored twice.
    """

    def __init__(
        self,
        server: str | None = None,
        api_key: str | None = None,
        *,
        ca_file: str | None = None,
        retry_seconds: float = 10,
    ) -> None:
        server = server or os.environ.get("ZKPNET_SERVER")
        ca_file = ca_file or os.environ.get("ZKPNET_CA_FILE") or None
        if not server:
            # `zkpnet dev` serves plain HTTP there.
            server, ca_file = "127.0.0.1:8080", None
        self._connections: Connections = Asyncio(Server(server, ca_file))
        self._leader: Connections | None = None
        self._leader_until = 0.0
        self._server = server
        api_key = api_key or os.environ.get("ZKPNET_API_KEY") or ""
        # A key that was read from a file may begin with a byte order mark.
        self._api_key = api_key.removeprefix("\ufeff").strip()
        self._retry_seconds = retry_seconds
        self._starts: set[asyncio.Task[None]] = set()

    async def submit(
        self,
        task: Submission,
        *,
        idempotency_key: str | None = None,
        on_replay: Callable[[str], object] | None = None,
    ) -> str:
        """Submits a task, and returns its id. From then on, the service does not lose it.

        A repeated submission with the same `idempotency_key` returns the same task, and calls
        `on_replay` with its id.
        """
        path, body = "tasks/merkle", dict(task)
        if circuit := body.pop("circuit", None):
            path = f"circuits/{quote(str(circuit), safe=':')}/prove"
        answer = await self._submit(path, body, idempotency_key)
        if on_replay and answer.get(_REPLAYED):
            on_replay(answer["task_id"])
        return cast(str, answer["task_id"])

    async def submit_batch(
        self,
        tasks: Sequence[Submission],
        *,
        idempotency_key: str | None = None,
        idempotency_keys: Sequence[str] | None = None,
        on_replay: Callable[[str], object] | None = None,
    ) -> list[str]:
        """Submits tasks, and returns their ids. Of each 100, all are stored or none.

        With one of `idempotency_keys` for each task, a task is found again in any batch.
        `on_replay` is called with the id of each task that an earlier request has stored.
        """
        items = [in_base64(task) for task in tasks]
        if idempotency_keys is not None:
            if len(idempotency_keys) != len(items):
                raise ValueError("each task needs one key")
            pairs = zip(items, idempotency_keys, strict=True)
            items = [{**task, "idempotency_key": key} for task, key in pairs]

        async def post(body: Mapping[str, Any], key: str | None) -> list[str]:
            answer = await self._submit("tasks/batch", body, key)
            if on_replay:
                for task_id in answer.get("replayed_task_ids", []):
                    on_replay(task_id)
            return cast(list[str], answer["task_ids"])

        return await submit_all(post, items, idempotency_key)

    async def prove(
        self, task: Submission, *, timeout: float | None = None, idempotency_key: str | None = None
    ) -> Task:
        """Submits a task and waits for its proof. Raises TaskFailed if there is none.

        A repeated call with the same `idempotency_key` waits for the same task. Once the task is
        stored, errors have its id as `task_id`. `timeout` includes the submission.

        A task that fails with `inputs_lost` is sent again, up to three times.
        """
        with within(timeout):
            for _ in range(1 + _RESENDS_MAX):
                try:
                    task_id = await self.submit(task, idempotency_key=idempotency_key)
                except WaitTimedOut as late:
                    late.add_note("the submission was not confirmed, and may have been stored")
                    raise
                proved = await self.wait(task_id, timeout=timeout)
                if not _is_lost(proved):
                    break
                # A repeated call finds the same successor.
                idempotency_key = idempotency_key and f"after-{task_id}"
        if proved["status"] != "completed":
            raise TaskFailed(proved)
        return proved

    async def prove_all(
        self,
        tasks: Sequence[Submission],
        *,
        timeout: float | None = None,
        idempotency_key: str | None = None,
    ) -> list[Task]:
        """Proves many tasks like `prove`, and returns them in the same order.

        It waits until all have ended. If one has no proof, it raises TaskFailed, whose `tasks` has
        all of them. Other errors have the tasks that were stored as `task_ids`.
        """
        with within(timeout):
            task_ids = await self.submit_batch(tasks, idempotency_key=idempotency_key)
            try:
                ended = await self._ended(task_ids, timeout)
                for _ in range(_RESENDS_MAX):
                    lost = [place for place, task in enumerate(ended) if _is_lost(task)]
                    if not lost:
                        break
                    # A repeated call finds the same successors.
                    keys = [f"after-{task_ids[place]}" for place in lost]
                    new_ids = await self.submit_batch(
                        [tasks[place] for place in lost],
                        idempotency_keys=keys if idempotency_key else None,
                    )
                    for place, task_id in zip(lost, new_ids, strict=True):
                        task_ids[place] = task_id
                    for place, task in zip(lost, await self._ended(new_ids, timeout), strict=True):
                        ended[place] = task
            except ZkpnetError as error:
                error.task_ids = list(dict.fromkeys([*task_ids, *error.task_ids]))
                raise
        for task in ended:
            if task["status"] != "completed":
                raise TaskFailed(task, ended)
        return ended

    async def _ended(self, task_ids: Sequence[str], timeout: float | None) -> list[Task]:
        answer = await self.wait_all(task_ids, timeout=timeout)
        if answer["unknown"]:
            raise ZkpnetError(f"task {answer['unknown'][0]} was deleted before it was read")
        return answer["tasks"]

    async def full_prove(
        self,
        inputs: Mapping[str, Any],
        circuit: str,
        *,
        timeout: float | None = None,
        idempotency_key: str | None = None,
        keep_inputs: bool = True,
        verifying_key: str | None = None,
    ) -> SnarkjsResult:
        """Proves like `prove`, and returns what `groth16.fullProve` of snarkjs does."""
        request: ProveRequest = {"circuit": circuit, "inputs": dict(inputs)}
        if keep_inputs is not True:
            request["keep_inputs"] = keep_inputs or False
        if verifying_key is not None:
            request["verifying_key"] = verifying_key
        with within(timeout):
            task = await self.prove(request, timeout=timeout, idempotency_key=idempotency_key)
            return task["snarkjs"]

    async def task(self, task_id: str) -> Task:
        """Returns a task as it is now."""
        return cast(Task, await self._call("GET", f"tasks/{quote(task_id, safe='')}"))

    async def wait(self, task_id: str, *, timeout: float | None = None) -> Task:
        """Waits until a task is completed, has failed or was cancelled.

        Raises WaitTimedOut, a TimeoutError, after `timeout` seconds. The task goes on.
        """
        path = f"tasks/{quote(task_id, safe='')}"
        with _about(task_id):
            answer = await self._poll("GET", path, None, timeout, lambda it: it["status"] in _ENDED)
        return cast(Task, answer)

    async def wait_all(
        self, task_ids: Sequence[str], *, timeout: float | None = None, format: Format | None = None
    ) -> ResultsAnswer:
        """Waits until all tasks have ended. With `format`, each proof is also in `export`."""
        path = _with_query("tasks/results", _filters(None, format=format))
        every: dict[str, Any] = {"tasks": [], "unknown": []}
        answer: dict[str, Any] = {"status": "finished", "success": True, "request_id": ""}
        with within(timeout):
            for first in range(0, len(task_ids), BATCH_MAX):
                body = {"task_ids": task_ids[first : first + BATCH_MAX]}
                page = await self._poll("POST", path, body, timeout, _is_finished)
                answer = await self._all_pages(page, "tasks", "POST", path, body)
                for field in ("tasks", "unknown"):
                    every[field] += answer[field]
                every |= _joined(every, answer)
        return cast(ResultsAnswer, answer | every)

    async def tasks(
        self,
        *,
        status: Status | None = None,
        circuit: str | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
        meta: Mapping[str, str] | None = None,
    ) -> AsyncGenerator[Task, None]:
        """Lists tasks, the newest first. `since` and `until` are about their submission."""
        filters = _filters(
            meta,
            status=status,
            circuit=circuit,
            since=since.astimezone().isoformat() if since else None,
            until=until.astimezone().isoformat() if until else None,
        )
        async with aclosing(self._pages("GET", "tasks", filters)) as pages:
            async for page in pages:
                for task in page["tasks"]:
                    yield task

    async def count_tasks(
        self, meta: Mapping[str, str], *, circuit: str | None = None
    ) -> JobCounts:
        """Counts the tasks with these labels by status."""
        path = _with_query("tasks/count", _job(meta, circuit=circuit))
        return cast(JobCounts, await self._call("GET", path))

    async def wait_tasks(
        self, meta: Mapping[str, str], *, circuit: str | None = None, timeout: float | None = None
    ) -> JobCounts:
        """Waits until all tasks with these labels have ended, and counts them."""
        path = _with_query("tasks/count", _job(meta, circuit=circuit))
        counts = await self._poll("GET", path, None, timeout, _is_finished)
        return cast(JobCounts, counts)

    async def results(
        self,
        meta: Mapping[str, str],
        format: Format | None = None,
        *,
        status: Status | None = None,
        circuit: str | None = None,
    ) -> AsyncGenerator[JobResult, None]:
        """Yields the tasks with these labels and their proofs, the newest first. It does not wait.

        With `format`, each proof is also in `export`, without its key.
        """
        filters = _job(meta, format=format, status=status, circuit=circuit)
        async with aclosing(self._pages("GET", "tasks/results", filters)) as pages:
            async for page in pages:
                for task in page["tasks"]:
                    yield _with_warnings(task, page.get("warnings", []))

    async def cancel_tasks(
        self, meta: Mapping[str, str], *, status: Status | None = None, circuit: str | None = None
    ) -> JobChange:
        """Cancels the open tasks with these labels."""
        return await self._change_job("tasks/cancel", _job(meta, status=status, circuit=circuit))

    async def delete_tasks(
        self, meta: Mapping[str, str], *, status: Status | None = None, circuit: str | None = None
    ) -> JobChange:
        """Deletes the finished tasks with these labels, with their proofs and any kept inputs."""
        return await self._change_job("tasks/delete", _job(meta, status=status, circuit=circuit))

    async def _change_job(self, path: str, filters: dict[str, str]) -> JobChange:
        parts = [part async for part in self._pages("POST", path, filters)]
        sums = {field: sum(part[field] for part in parts) for field in ("affected", "skipped")}
        return cast(JobChange, parts[-1] | sums)

    async def _pages(
        self, method: str, path: str, query: dict[str, str]
    ) -> AsyncGenerator[dict[str, Any], None]:
        while True:
            page = await self._call(method, _with_query(path, query))
            yield page
            if "next_cursor" not in page:
                return
            query = query | {"cursor": page["next_cursor"]}

    async def cancel(self, task_id: str) -> None:
        """Cancels a task."""
        await self._call("POST", f"tasks/{quote(task_id, safe='')}/cancel")

    async def delete_task(self, task_id: str) -> None:
        """Deletes a finished task, with its proof and any kept inputs."""
        await self._delete(f"tasks/{quote(task_id, safe='')}", "unknown_task")

    async def retry(self, task_id: str, *, idempotency_key: str | None = None) -> str:
        """Submits a failed task again, with the same input. Returns the id of the new task."""
        path = f"tasks/{quote(task_id, safe='')}/retry"
        answer = await self._submit(path, None, idempotency_key)
        return cast(str, answer["task_id"])

    async def proof(
        self, task_id: str, format: Format = "snarkjs", *, dev_key: bool = False
    ) -> ExportAnswer:
        """Returns a proof in the format of another program, for example for `verify_proof`.

        `dev_key` accepts a contract for a development key, although its proofs can be forged.
        """
        path = f"tasks/{quote(task_id, safe='')}/proof?{_export_query(format, dev_key)}"
        return cast(ExportAnswer, await self._call("GET", path))

    async def usage(
        self,
        *,
        month: str | None = None,
        first_day: date | None = None,
        last_day: date | None = None,
        group_by: Sequence[Literal["tenant", "circuit", "day"]] = ("tenant", "circuit"),
        tenant: str | None = None,
    ) -> UsageTotalsAnswer:
        """Adds up tasks and CPU time in a month such as `2026-12`, or in a range of days in UTC."""
        days = {"from": first_day, "to": last_day}
        ends = {name: f"{day:%Y-%m-%d}" for name, day in days.items() if day}
        query = _filters(None, month=month, group_by=",".join(group_by), tenant=tenant) | ends
        return cast(UsageTotalsAnswer, await self._call("GET", _with_query("usage/totals", query)))

    async def circuits(self) -> list[Circuit]:
        """Lists the circuits with their inputs."""
        first = await self._call("GET", "circuits")
        answer = await self._all_pages(first, "circuits", "GET", "circuits")
        return cast(list[Circuit], answer["circuits"])

    async def add_circuit(
        self,
        name: str,
        *,
        wasm: File | None = None,
        zkey: File | None = None,
        r1cs: File | None = None,
        sym: File | None = None,
        ptau: File | None = None,
        replace: bool = False,
        allow_test_key: bool = False,
        allow_bn254_parts: bool = False,
        dev_key: bool = False,
        check_inputs: CheckInputs | None = None,
        keep_inputs: bool | None = None,
    ) -> Circuit:
        """Adds a circuit from its files, which are paths or bytes. It needs `zkey` or `r1cs`.

        `replace` moves an existing name to this circuit. `allow_test_key` accepts a key without a
        contribution, whose proofs anyone can forge. `allow_bn254_parts` accepts parts of circomlib
        that are wrong or unsafe on BLS12-381. `dev_key` asks the service to make a development
        key, in place of `zkey`. A repeated call continues the uploads.

        `check_inputs` chooses who computes the witnesses, and `keep_inputs` whether tasks may keep
        their inputs. Without files, only these change.
        """
        files = {"wasm": wasm, "zkey": zkey, "r1cs": r1cs, "sym": sym, "ptau": ptau}
        # A server that is not upgraded refuses `dev_key`, even if it is false.
        options = {
            "replace": replace or None,
            "allow_test_key": allow_test_key or None,
            "allow_bn254_parts": allow_bn254_parts or None,
            "dev_key": dev_key or None,
            "check_inputs": check_inputs or None,
            "keep_inputs": keep_inputs,
        }
        return await Uploader(self._call, self._connections.sleep).add(name, files, options)

    async def remove_circuit(self, name: str) -> None:
        """Removes a circuit that no open task needs."""
        await self._delete(f"circuits/{quote(name, safe=':')}", "unknown_circuit")

    async def _delete(self, path: str, code_if_gone: str) -> None:
        attempts = 0

        async def remove() -> None:
            nonlocal attempts
            attempts += 1
            try:
                await (await self._open("DELETE", path, self._headers({}), None)).read()
            except ApiError as refused:
                # An attempt whose response was lost may have removed it.
                if attempts == 1 or refused.code != code_if_gone:
                    raise

        await self._repeat(remove)

    async def verifying_key(
        self, circuit: str, format: Format = "snarkjs", *, dev_key: bool = False
    ) -> Any:
        """Returns a circuit's verifying key, for example for `verify_proof`.

        `dev_key` is as for `proof`.
        """
        path = f"circuits/{quote(circuit, safe=':')}/verifying-key?{_export_query(format, dev_key)}"
        return (await self._call("GET", path))["verifying_key"]

    async def add_webhook(
        self,
        url: str,
        *,
        events: Sequence[str] | None = None,
        circuit: str | None = None,
        meta: Mapping[str, str] | None = None,
        idempotency_key: str | None = None,
    ) -> NewWebhook:
        """Adds a webhook for the given ends of tasks, or for all. Its secret is shown only here.

        `circuit` and `meta` select among the tasks, as in `tasks`.
        """
        body: dict[str, Any] = {"url": url, "events": events, **_filters(None, circuit=circuit)}
        if meta is not None:
            body["meta"] = dict(meta)
        answer = await self._submit("webhooks", body, idempotency_key)
        return {"id": answer["id"], "secret": answer["secret"]}

    def events(
        self,
        task_id: str | None = None,
        *,
        last_event_id: str | None = None,
        status: Status | None = None,
        circuit: str | None = None,
        meta: Mapping[str, str] | None = None,
    ) -> AsyncGenerator[TaskChanged | Reset, None]:
        """Follows all tasks from this call on, without end, or one task until it has ended.

        `status`, `circuit` and `meta` select among all tasks, as in `tasks`.

        After a lost connection, the stream goes on where it was. To continue after a restart of
        your program, store the `id` of the last event, and pass it as `last_event_id`.
        """
        path = f"tasks/{quote(task_id, safe='')}/events" if task_id else "events"
        path = _with_query(path, _filters(meta, status=status, circuit=circuit))

        async def ask() -> str:
            return await first_id(await self._open("GET", path, self._headers({}), None))

        start = Start(partial(self._repeat, ask))
        if not (task_id or last_event_id):
            if isinstance(self._connections, Blocking):
                _finish(start.find())
            else:
                start.find_soon(self._starts)
        return self._follow(path, task_id, last_event_id, start)

    async def _follow(
        self, path: str, task_id: str | None, last_event_id: str | None, start: Start
    ) -> AsyncGenerator[TaskChanged | Reset, None]:
        last_event_id = last_event_id or await start.place()
        while True:
            headers = self._headers({"Last-Event-ID": last_event_id} if last_event_id else {})
            answer = await self._repeat(partial(self._open, "GET", path, headers, None))
            try:
                async with aclosing(read_events(answer)) as events:
                    async for last_event_id, name, text in events:
                        data = json.loads(text or "{}")
                        if data:
                            event = {"id": last_event_id, "event": name, "data": data}
                            yield cast(TaskChanged | Reset, event)
                        if task_id and data.get("status") in _ENDED:
                            return
            except LOST:
                pass
            if answer.status == 204:
                return
            await self._connections.sleep(1)

    async def _submit(self, path: str, body: Any, key: str | None) -> dict[str, Any]:
        if self._starts:
            # A stream that was asked for earlier must show this task.
            await asyncio.wait(self._starts, timeout=seconds_left(SILENCE_MAX))
        # The prefix tells a new leader that this key comes only with one and the same request.
        generated = f"zkpnet-retry:{secrets.token_hex(16)}"
        headers = {"Idempotency-Key": generated if key is None else key}
        if body and has_binary_witness(body):
            return await submit_witness(partial(self._call, "POST"), path, body, headers)
        return await self._call("POST", path, body, headers)

    async def _all_pages(
        self, page: dict[str, Any], field: str, method: str, path: str, body: Any = None
    ) -> dict[str, Any]:
        """Reads the pages after this one, and joins their lists in `field` and their warnings."""
        items = page[field]
        while cursor := page.get("next_cursor"):
            following = await self._call(method, _with_query(path, {"cursor": cursor}), body)
            page = following | _joined(page, following)
            items += page[field]
        return page | {field: items}

    async def _poll(
        self,
        method: str,
        path: str,
        body: Any,
        timeout: float | None,
        is_over: Callable[[dict[str, Any]], bool],
    ) -> dict[str, Any]:
        is_single_look = timeout is not None and timeout <= 0
        with within(timeout):
            while True:
                wait = 0 if is_single_look else round(seconds_left(30) * 1000)
                # A repetition does not wait. Its answer ends the outage, so that the next broken
                # connection gets `retry_seconds` of its own.
                waiting, again = (_with_query(path, {"wait": f"{ms}ms"}) for ms in (wait, 0))
                answer = await self._call(method, waiting, body, path_again=again)
                if is_over(answer):
                    return answer
                if is_single_look:
                    raise WaitTimedOut(_TOO_LATE)
                # The service may allow only short waits.
                await self._connections.sleep(seconds_left(0.05))

    async def _call(
        self,
        method: str,
        path: str,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
        path_again: str | None = None,
    ) -> dict[str, Any]:
        """Sends a request until there is an answer. It must be harmless to repeat."""
        is_raw = body is None or isinstance(body, bytes | Upload)
        data = body if is_raw else json.dumps(body, default=as_json).encode()
        all_headers = self._headers({"Accept": "application/json; pages=true", **(headers or {})})
        paths = chain([path], repeat(path_again or path))

        async def call() -> dict[str, Any]:
            answer = await self._open(method, next(paths), all_headers, data)
            mark = {_REPLAYED: True} if _REPLAYED in answer.headers else {}
            return cast(dict[str, Any], json.loads(await answer.read()) | mark)

        return await self._repeat(call)

    def _headers(self, headers: Mapping[str, str]) -> dict[str, str]:
        headers = {"Connection": "close", "Content-Type": "application/json", **headers}
        if self._api_key:
            headers["Authorization"] = f"Bearer {self._api_key}"
        for name, value in headers.items():
            if not (value.isascii() and value.isprintable()):
                raise ValueError(f"{name} has characters that are not allowed in a header")
        return headers

    async def _repeat(self, action: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Repeats an action that fails because the service is busy or does not answer."""
        deadline, pause, task_id = math.inf, 0.1, None
        error: ApiError | ConnectionFailed | None = None
        while seconds_left():
            wait = pause * random.uniform(0.5, 1)
            try:
                return await action()
            except ApiError as refused:
                # Waiting does not make room for unread proofs.
                if refused.status not in _BUSY or refused.code == "results_unread":
                    raise
                error, wait = refused, max(wait, refused.retry_after)
            except LOST as lost:
                self._leader = None
                if not seconds_left():
                    break
                server = self._connections.server
                advice = _PLAIN_ADVICE if server.tls and not server.is_scheme_given else ""
                error = ConnectionFailed(f"{self._server} does not answer: {lost!r}{advice}")
            # An earlier attempt may have named the task, with `outcome_unknown`.
            task_id = error.task_id = error.task_id or task_id
            deadline = min(deadline, time.monotonic() + self._retry_seconds)
            if time.monotonic() + wait > deadline:
                raise error
            await self._connections.sleep(seconds_left(wait))
            pause *= 2
        late = WaitTimedOut(f"{_TOO_LATE}: {error}" if error else _TOO_LATE)
        late.task_id = task_id
        raise late from error

    async def _open(self, method: str, path: str, headers: dict[str, str], body: Body) -> Answer:
        """Sends a request. If a follower refuses it, this and later ones go to the leader."""
        if time.monotonic() > self._leader_until:
            self._leader = None
        try:
            return await self._send(method, path, headers, body)
        except ApiError as refused:
            if refused.code != "no_leader":
                raise
            self._leader = await find_leader(self._connections)
            self._leader_until = time.monotonic() + _LEADER_SECONDS
            if not self._leader:
                raise
        return await self._send(method, path, headers, body)

    async def _send(self, method: str, path: str, headers: dict[str, str], body: Body) -> Answer:
        """Sends a request once. Raises ApiError if the service refuses it."""
        node = self._leader or self._connections
        answer = await node.send(method, f"/api/v1/{path}", headers, body)
        if answer.status < 300:
            return answer
        text = await answer.read()
        is_problem = answer.headers.get("content-type", "").startswith("application/problem+json")
        retry_after = answer.headers.get("retry-after", "")
        raise ApiError(
            answer.status,
            json.loads(text) if is_problem else {},
            int(retry_after) if retry_after.isdecimal() else 0,
        )


def _is_lost(task: Task) -> bool:
    return task.get("error_code") == "inputs_lost"


def _export_query(format: Format, dev_key: bool) -> str:
    return urlencode({"format": format} | ({"dev_key": str(dev_key).lower()} if dev_key else {}))


def _filters(meta: Mapping[str, str] | None, **others: str | None) -> dict[str, str]:
    """The query that selects tasks, for a list or a stream."""
    query = others | {f"meta.{name}": value for name, value in (meta or {}).items()}
    return {name: value for name, value in query.items() if value is not None}


def _job(meta: Mapping[str, str], **others: str | None) -> dict[str, str]:
    """A label that is dropped would select more tasks than the caller has meant."""
    if not meta or any(value is None for value in meta.values()):
        raise ValueError("a job needs a label, and each label a value")
    return _filters(meta, **others)


def _with_query(path: str, query: Mapping[str, str]) -> str:
    """Adds parameters to a path, which may have some already."""
    return f"{path}{'&' if '?' in path else '?'}{urlencode(query)}" if query else path


def _joined(*answers: Mapping[str, Any]) -> dict[str, Any]:
    """The warnings of several answers, and whether all were successful."""
    warnings = {warning for answer in answers for warning in answer.get("warnings", [])}
    success = all(answer.get("success", True) for answer in answers)
    return {"success": success} | ({"warnings": sorted(warnings)} if warnings else {})


def _with_warnings(task: Task, of_page: Sequence[str]) -> JobResult:
    """Each warning of a page begins with the circuit that it is about."""
    own = [warning for warning in of_page if warning.startswith(f"{task['circuit']}: ")]
    return cast(JobResult, {**task, "warnings": own} if own and "proof" in task else task)


def _is_finished(answer: Mapping[str, Any]) -> bool:
    return bool(answer["status"] == "finished")


@contextmanager
def _about(task_id: str) -> Iterator[None]:
    """Adds a task's id to errors, so that the caller can wait for the task again."""
    try:
        yield
    except BaseException as error:
        if isinstance(error, ZkpnetError):
            error.task_id = task_id
        error.add_note(f"task {task_id}")
        raise


def _finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never waits for an event loop."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise RuntimeError("a blocking connection has waited for an event loop")


def _call(
    method: Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Client, P], T]:
    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return _finish(method(self._client, *args, **kwargs))

    update_wrapper(call, method)
    return call


def _iterate(
    method: Callable[Concatenate[AsyncClient, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[Client, P], Iterator[T]]:
    def iterate(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        return each(method(self._client, *args, **kwargs))

    def each(items: AsyncGenerator[T, None]) -> Iterator[T]:
        try:
            while True:
                yield _finish(anext(items))
        except StopAsyncIteration:
            pass
        finally:
            _finish(items.aclose())

    update_wrapper(iterate, method)
    return iterate


class Client:
    """A client of the service. It has the methods of `AsyncClient`, but they block."""

    def __init__(
        self,
        server: str | None = None,
        api_key: str | None = None,
        *,
        ca_file: str | None = None,
        retry_seconds: float = 10,
    ) -> None:
        self._client = AsyncClient(server, api_key, ca_file=ca_file, retry_seconds=retry_seconds)
        self._client._connections = Blocking(self._client._connections.server)

    submit = _call(AsyncClient.submit)
    submit_batch = _call(AsyncClient.submit_batch)
    prove = _call(AsyncClient.prove)
    prove_all = _call(AsyncClient.prove_all)
    full_prove = _call(AsyncClient.full_prove)
    task = _call(AsyncClient.task)
    wait = _call(AsyncClient.wait)
    wait_all = _call(AsyncClient.wait_all)
    tasks = _iterate(AsyncClient.tasks)
    count_tasks = _call(AsyncClient.count_tasks)
    wait_tasks = _call(AsyncClient.wait_tasks)
    results = _iterate(AsyncClient.results)
    cancel_tasks = _call(AsyncClient.cancel_tasks)
    delete_tasks = _call(AsyncClient.delete_tasks)
    cancel = _call(AsyncClient.cancel)
    delete_task = _call(AsyncClient.delete_task)
    retry = _call(AsyncClient.retry)
    proof = _call(AsyncClient.proof)
    usage = _call(AsyncClient.usage)
    circuits = _call(AsyncClient.circuits)
    add_circuit = _call(AsyncClient.add_circuit)
    remove_circuit = _call(AsyncClient.remove_circuit)
    verifying_key = _call(AsyncClient.verifying_key)
    add_webhook = _call(AsyncClient.add_webhook)
    events = _iterate(AsyncClient.events)
