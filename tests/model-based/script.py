# SPDX-License-Identifier: GPL-2.0-or-later
"""Records a sequence as a shell script that repeats it in a new lab."""
import re
import shlex
from pathlib import Path

HELPERS = Path(__file__).resolve().with_name("helpers.sh")


class Mismatch(Exception):
    """The cluster differs from the model.  'lines' are shell commands that show it."""

    def __init__(self, message: str, *lines: str) -> None:
        super().__init__(message)
        self.lines = lines


class Script:
    def __init__(self, build: Path, array: str, target: str, up: str) -> None:
        self.variables = {target: "target"}
        self.lines = [
            "#!/usr/bin/env bash",
            f"LAB_BUILD=${{LAB_BUILD:-{shlex.quote(str(build))}}}",
            f"MODEL_ARRAY={array}",
            f". {shlex.quote(str(HELPERS))}",
            f"{up} $$",
            '[[ ${KEEP_LAB:-} ]] || trap model_down EXIT',
        ]

    def add(self, *lines: str) -> None:
        self.lines += lines

    def comment(self, text: str) -> None:
        self.add("", *(f"# {line}" for line in text.splitlines()))

    def bind(self, value: str, kind: str, command: str) -> None:
        """A UUID or an ID differs in the next lab, so later lines use the command's output."""
        if value not in self.variables:
            self.variables[value] = f"{kind}{len(self.variables)}"
            self.add(f"{self.variables[value]}=$({command})")

    def quote(self, *words: object) -> str:
        known = re.compile("(" + "|".join(map(re.escape, self.variables)) + ")")

        def part(text: str) -> str:
            return f'"${self.variables[text]}"' if text in self.variables else shlex.quote(text)

        return " ".join("".join(part(text) for text in known.split(str(word)) if text) or "''"
                        for word in words)

    def text(self) -> str:
        return "\n".join(self.lines) + "\n"
