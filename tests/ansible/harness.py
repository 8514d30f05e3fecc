# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs modules against the cluster of test-modules.sh, and observes it with the command."""

import importlib
import json
import multiprocessing
import os
import subprocess
import sys
import time
import unittest
from pathlib import Path
from typing import Any, Callable

DIR = Path(os.environ["dir"])
VMS = DIR / "a/fast/vms"


def botella(*args: str) -> Any:
    command = [os.environ["builddir"] + "/cli/botella", *args, "--json", "--root", str(DIR / "a")]
    env = {key: value for key, value in os.environ.items() if key != "BOTELLA_TOKEN"}
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=240)
    assert done.returncode == 0, (args, done.stdout, done.stderr)
    return json.loads(done.stdout)


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.1)


def audited() -> int:
    """The number of changes that were asked for."""
    lines = (DIR / "a/var/lib/botella/audit.jsonl").read_text().splitlines()
    return sum(json.loads(line)["outcome"] != "denied" for line in lines)


def run(module: str, check: bool = False, **args: Any) -> Any:
    """In a forked process, which is much cheaper than ansible-playbook."""
    code = importlib.import_module(f"ansible_collections.botella.cluster.plugins.modules.{module}")
    args.update(_ansible_check_mode=check, _ansible_diff=True, _ansible_no_log=True)
    (DIR / "args.json").write_text(json.dumps({"ANSIBLE_MODULE_ARGS": args}))

    def child() -> None:
        sys.argv = [module, str(DIR / "args.json")]
        sys.stdout = (DIR / "last.out").open("w")
        code.main()

    process = multiprocessing.get_context("fork").Process(target=child, daemon=True)
    process.start()
    process.join(240)
    output = (DIR / "last.out").read_text()
    assert os.environ["BOTELLA_TOKEN"] not in output
    result = json.loads(output)
    # From ansible-core 2.19 on, a module reports a warning as an object.
    result["warnings"] = [warning if isinstance(warning, str) else warning["event"]["msg"]
                          for warning in result.get("warnings", [])]
    return result


class Case(unittest.TestCase):
    def guest(self, name: str, *keys: str, volume: str = "fast") -> None:
        botella("create", name, "memory=32M", *keys, "--volume", volume, "--disk", "4M")

    def tearDown(self) -> None:
        for guest in botella("list", "--filter", "state!=stopped"):
            botella("stop", guest["uuid"])

    def succeeds(self, module: str, changed: bool, **args: Any) -> Any:
        before = audited()
        result = run(module, **args)
        self.assertFalse(result.get("failed"), result.get("msg"))
        self.assertEqual(result["changed"], changed, result)
        self.assertEqual(audited() > before, changed and not args.get("check"), result)
        return result

    def keeps(self, module: str, **args: Any) -> Any:
        return self.succeeds(module, False, **args)

    def acts(self, module: str, **args: Any) -> Any:
        """Check mode predicts the calls and the diff of the real run."""
        forecast = self.succeeds(module, True, check=True, **args)
        result = self.succeeds(module, True, **args)
        self.assertEqual(forecast["calls"], [{"call": one["call"]} for one in result["calls"]])
        self.assertEqual(forecast["diff"], result["diff"])
        self.assertNotEqual(result["diff"]["before"], result["diff"]["after"])
        return result

    def converges(self, module: str, **args: Any) -> Any:
        result = self.acts(module, **args)
        self.keeps(module, **args)
        return result

    def fails(self, words: str, module: str, **args: Any) -> Any:
        result = run(module, **args)
        self.assertTrue(result.get("failed"), result)
        self.assertIn(words, result["msg"])
        return result

    def refuses(self, words: str, module: str, **args: Any) -> None:
        """Fails before it asks for any change."""
        before = audited()
        self.assertFalse(self.fails(words, module, **args).get("changed"))
        self.assertEqual(audited(), before)
