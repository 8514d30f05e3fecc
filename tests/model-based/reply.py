# SPDX-License-Identifier: GPL-2.0-or-later
"""The result of a command, and assertions about it that a printed script can repeat."""
import json
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Iterable

from script import Mismatch, Script

# A path into JSON.  A string is a member; a dictionary selects the list items with those members.
JsonPath = list[str | dict[str, Any]]
EACH: dict[str, Any] = {}


def to_jq(path: JsonPath) -> str:
    filters = []
    for step in path:
        if isinstance(step, str):
            filters.append(f".{step}")
        else:
            filters += [".[]?"] + [f"select(.{k} == {json.dumps(v)})" for k, v in step.items()]
    return " | ".join(filters)


@dataclass
class Reply:
    script: Script
    number: int
    command: str
    status: int
    output: str
    errors: str
    unrecorded: list[str]  # a query enters the script only if it shows a mismatch

    @cached_property
    def json(self) -> Any:
        try:
            return json.loads(self.output)
        except ValueError:
            raise self.mismatch("the output is not JSON", "holds", "true") from None

    def mismatch(self, message: str, assertion: str, argument: str) -> Mismatch:
        return Mismatch(f"{self.command}: {message}\n{self.errors}".strip(), *self.unrecorded,
                        self.script.quote(assertion, self.number, argument))

    def exited(self, *statuses: int, why: str = "") -> "Reply":
        if self.status not in statuses:
            pattern = "|".join(map(str, statuses))
            raise self.mismatch(f"exit status {self.status}, expected {pattern}" +
                                (f": {why}" if why else ""), "exited", pattern)
        return self

    def refused(self, why: str) -> None:
        self.exited(1, 3, why=why)

    def pick(self, path: JsonPath) -> list[Any]:
        found = [self.json]
        for step in path:
            if isinstance(step, str):
                found = [(item or {}).get(step) for item in found]
            else:
                found = [item for items in found for item in items or []
                         if all(item.get(key) == value for key, value in step.items())]
        return found

    def require(self, condition: object, message: str, jq: str) -> None:
        if not condition:
            raise self.mismatch(message, "holds", jq)

    def expect(self, path: JsonPath, values: Iterable[Any]) -> None:
        """The path leads to these values, in any order."""
        found, wanted = sorted(self.pick(path), key=str), sorted(values, key=str)
        self.require(found == wanted, f"{to_jq(path)} is {found}, expected {wanted}",
                     f"([{to_jq(path)}] | sort) == ({json.dumps(wanted)} | sort)")

    def mentions(self, *texts: str) -> None:
        """One of the texts is in the output."""
        self.require(any(text in self.output for text in texts), f"it names none of {texts}",
                     f"tojson | test({json.dumps('|'.join(texts))})")

    def bind(self, value: str, kind: str, jq: str) -> None:
        """Later lines of the script take the value from this reply."""
        if value not in self.script.variables:
            self.script.add(*self.unrecorded)
        self.script.bind(value, kind, self.script.quote("reply", self.number, jq))

    def learn(self, kind: str, path: JsonPath) -> str:
        """Returns an identifier that the cluster has chosen."""
        found = self.pick(path)
        self.require(len(found) == 1 and found[0], f"{to_jq(path)} is {found}",
                     f"[{to_jq(path)} | strings] | length == 1")
        self.bind(found[0], kind, to_jq(path))
        return found[0]
