# SPDX-License-Identifier: GPL-2.0-or-later
"""The client of botella-web."""

import json
import os
import re
import time
from functools import cached_property
from http.client import HTTPException
from typing import Any, Iterator, Optional
from urllib.error import HTTPError

from ansible.module_utils import urls

from .errors import Failure, NotReady, Unfinished
from .schema import Json, operation_of, path_of

PAGE_SIZE = 200


def given(args: Json) -> Json:
    return {key: value for key, value in args.items() if value is not None}


def failure_of(response: HTTPError) -> Failure:
    status = response.code
    kind = NotReady if status in (404, 409) else Unfinished if status in (502, 504) else Failure
    try:
        error = json.load(response)["error"]
        return kind(error["message"], status, error["code"])
    except (ValueError, LookupError, TypeError, OSError, HTTPException):
        return Unfinished(f"HTTP status {status}, not from botella-web: check api_url", status)


def complete(result: Any) -> Any:
    if isinstance(result, dict) and "incomplete" in result:
        left = [f"{guest['guest']}: {guest['why']}"
                for guest in result.get("left", []) if isinstance(guest, dict)]
        error = result["incomplete"]
        raise Unfinished("; ".join([error["message"], *left]), code=error["code"])
    return result


class Api:
    def __init__(self, options: Json) -> None:
        self.options = options
        self.url = options["api_url"].strip().rstrip("/")
        self.token = str(options["api_token"]).lstrip("\ufeff").strip()
        if not re.fullmatch(r"https://[^\s@?#]+", self.url):
            raise Failure("api_url must be like https://HOST:8443")
        if not re.fullmatch(r"[!-~]+", self.token):
            raise Failure("api_token is not a token; see botella token create")
        if options["ca_path"] and not os.path.isfile(options["ca_path"]):
            raise Failure(f"ca_path: there is no file {options['ca_path']}")
        if min(options["api_timeout"], options.get("task_timeout", 1)) < 1:
            raise Failure("api_timeout and task_timeout must be at least 1")

    def request(self, path: str, args: Optional[Json], timeout: str = "api_timeout") -> Any:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        try:
            # A redirect would take the token elsewhere, and ~/.netrc would replace it.
            with urls.open_url(self.url + path, headers=headers,
                               data=None if args is None else json.dumps(given(args)),
                               timeout=self.options[timeout], ca_path=self.options["ca_path"],
                               validate_certs=self.options["validate_certs"],
                               follow_redirects="none", use_netrc=False) as response:
                return json.load(response)
        except HTTPError as error:
            raise failure_of(error) from None
        except (OSError, ValueError, HTTPException, urls.ConnectionError) as error:
            raise Unfinished(f"no valid answer from {self.url}{path}: {error}; "
                             f"check api_url, ca_path and {timeout}") from None

    @cached_property
    def document(self) -> Json:
        return dict(self.request("/api/v1/openapi.json", None))

    def query(self, call: str, **args: Any) -> Any:
        return complete(self.request(path_of(call), args))

    def items(self, call: str, key: str = "", **args: Any) -> list[Json]:
        """All pages of a list, which is the result or its member `key`."""
        found: list[Json] = []
        cursor = None
        while True:
            result = self.query(call, limit=PAGE_SIZE, cursor=cursor, **args)
            page = result[key] if key else result
            found += page
            cursor = page[-1].pop("next_cursor", None) if page else None
            if not cursor:
                return found

    def attempts(self) -> Iterator[None]:
        """Yields at growing intervals until task_timeout has passed."""
        deadline, pause = time.monotonic() + self.options["task_timeout"], 0.05
        yield
        while time.monotonic() < deadline:
            time.sleep(pause)
            pause = min(2 * pause, 2)
            yield

    def change(self, call: str, args: Json) -> Any:
        """Tasks are polled, as botella-web limits the calls in progress per token."""
        is_task = operation_of(self.document, call)["x-botella-task"]
        result = self.request(path_of(call), dict(args, no_wait=is_task or None), "task_timeout")
        return complete(self.wait(result["task"]) if is_task and "task" in result else result)

    def wait(self, name: str) -> Any:
        advice = f"see botella task show {name}"
        for dummy in self.attempts():
            try:
                task = self.query("task.show", task=name)
            except Failure as error:
                raise Unfinished(f"the outcome is unknown: {error}; {advice}") from None
            if task["state"] == "done":
                return task.get("result", {})
            if task["state"] != "running":
                complete(task.get("result"))
                why = task.get("error", {})
                raise Unfinished(why.get("message", f"{task['state']}; {advice}"),
                                 code=why.get("code", ""))
        raise Unfinished(f"task_timeout has passed, and the task continues; {advice}")
