# SPDX-License-Identifier: GPL-2.0-or-later
"""The collection agrees with `botella-web --openapi`.  Needs no cluster."""

import ast
import importlib
import json
import os
import random
import re
import subprocess
import unittest
from pathlib import Path
from typing import Any

import ansible.plugins.inventory  # noqa: F401 # its importer must precede that of the collection
import jsonschema
import yaml
from ansible_collections.botella.cluster.plugins.inventory.guests import address_of
from ansible_collections.botella.cluster.plugins.module_utils import schema, settings

SOURCE = Path(os.environ["srcdir"]) / "integrations/ansible"
DOCUMENT = json.loads(
    subprocess.check_output([os.environ["builddir"] + "/web/botella-web", "--openapi"]))
CALLS = {path["post"]["operationId"] for name, path in DOCUMENT["paths"].items()
         if "post" in path and name == schema.path_of(path["post"]["operationId"])}
TYPES = {"str": "string", "int": "integer", "bool": "boolean", "list": "array", "dict": "object"}

# Each parameter of these calls is an option of the module: of the same name, or PARAMETER=OPTION.
# After "PARAMETER=" the module derives it, or does not offer it.
PARAMETERS = {
    "guest": {
        "guest.create": "guest=name conf=settings",
        "guest.set": "guest=name conf=settings key= value=",
        "guest.resize": "guest=name",
        "guest.template": "guest=name undo=is_template",
        "guest.delete": "guest=name all= uuid= hold=",
        "template.deploy": "guest=template destination=volume conf=settings disk= count= first= "
                           "cloud_init= address= gateway= dns= user= ssh_keys= user_data= "
                           "unattend=",
    },
    "guest_power": {"guest.start": "on=host placed=", "guest.shutdown": "drain= parked_on=",
                    "guest.stop": "drain= parked_on=",
                    "guest.pause": "", "guest.resume": "on=", "guest.suspend": "",
                    "guest.reboot": "", "guest.reset": ""},
    "guest_disk": {"disk.add": "on=disk_volume", "disk.grow": "disk=", "disk.remove": "disk=",
                   "disk.move": "disk= to=disk_volume bandwidth="},
    "guest_nic": {"nic.add": "", "nic.set": "nic=", "nic.remove": "nic="},
    "guest_snapshot": {
        "snapshot.create": "snapshot=name no_quiesce=quiesce job= skip_luns= for_backup=",
        "snapshot.create_memory": "snapshot=name job=",
        "snapshot.delete": "snapshot=name job=",
        "snapshot.rollback": "snapshot=name on=host",
    },
    "guest_migration": {"guest.migrate": "from=away_from cancel="},
    "host_maintenance": {"host.evacuate": "rolling= within_ms=",
                         "host.maintenance": "on= rolling="},
    "network": {"network.add": "", "network.remove": ""},
    "grant": {"grant.add": "", "grant.remove": ""},
    "backup_job": {"job.create": "job=name", "job.set": "job=name", "job.delete": "job=name"},
    "guest_info": {"guest.list": "refresh= offset= limit= cursor="},
    "cluster_info": {"status": "no_guests="},
}


def load(module: str) -> Any:
    return importlib.import_module(f"ansible_collections.botella.cluster.plugins.modules.{module}")


def sample(dice: random.Random, rule: Any) -> Any:
    """Mostly at or just beyond the rule's limits, and sometimes of another type."""
    beyond = dice.random() < 0.2
    if dice.random() < 0.1:
        return dice.choice([True, 1, 1.5, "1", [1], {}])
    return {
        "boolean": beyond,
        "string": "x" * (rule.get("maxLength", 0) + beyond),
        "integer": dice.choice([rule.get("minimum", 0) - beyond, rule.get("maximum", 0) + beyond]),
        "array": ["x"] * (rule.get("maxItems", 0) + beyond),
        "object": dict.fromkeys(map(str, range(rule.get("maxProperties", 0) + beyond))),
    }[rule["type"]]


class Contract(unittest.TestCase):
    def test_options_match_parameters(self) -> None:
        for module, calls in PARAMETERS.items():
            for call, text in calls.items():
                rules = schema.schema_of(DOCUMENT, call)["properties"]
                renamed = dict(word.split("=") for word in text.split())
                self.assertLessEqual(set(renamed), set(rules), call)
                for name in set(rules) - {"dry_run", "no_wait"}:
                    if renamed.get(name, name):
                        with self.subTest(call=call, parameter=name):
                            self.agree(load(module).OPTIONS[renamed.get(name, name)], rules[name])

    def agree(self, option: Any, rule: Any) -> None:
        self.assertEqual(TYPES[option["type"]], rule["type"])
        if "choices" in option:
            listed = [part.split()[0] for part in re.split(",? or |, ", rule["description"])]
            self.assertEqual(option["choices"], rule.get("enum", listed))

    def test_first_boot(self) -> None:
        guest, values = load("guest"), {"bool": True, "list": ["a", "b"], "str": "x" * 9000}
        options = guest.OPTIONS["first_boot"]["options"]
        args = guest.first_boot_args({key: values[one["type"]] for key, one in options.items()})
        self.assertEqual(len(args), len(options))
        schema.check(DOCUMENT, "template.deploy", dict(args, guest="a", name="b"))

    def test_calls_in_the_source(self) -> None:
        nodes = [node for path in SOURCE.glob("plugins/*/*.py")
                 for node in ast.walk(ast.parse(path.read_text()))
                 if isinstance(node, ast.Call) and node.args
                 and getattr(node.func, "attr", "") in ("add", "query", "items")
                 and isinstance(node.args[0], ast.Constant)]
        self.assertGreater(len(nodes), 40)
        for node in nodes:
            rules = schema.schema_of(DOCUMENT, ast.literal_eval(node.args[0]))["properties"]
            self.assertLessEqual({word.arg for word in node.keywords if word.arg}, set(rules))

    def test_verdicts_are_those_of_jsonschema(self) -> None:
        dice, verdicts = random.Random(1), []
        known = {"type", "description", "format", "enum", "minimum", "maximum", "items",
                 "additionalProperties", *schema.LENGTHS}
        for call in sorted(CALLS):
            whole = schema.schema_of(DOCUMENT, call)
            for rule in whole["properties"].values():
                self.assertLessEqual(set(rule), known, call)
            for _ in range(20):
                args = {name: sample(dice, rule) for name, rule in whole["properties"].items()
                        if dice.random() < (0.9 if name in whole.get("required", []) else 0.3)}
                if dice.random() < 0.1:
                    args["unknown"] = 1
                verdicts.append(jsonschema.Draft4Validator(whole).is_valid(args))
                self.assertEqual(not any(schema.faults(whole, args, "")), verdicts[-1], call)
        self.assertGreater(min(verdicts.count(True), verdicts.count(False)), 500)

    def test_metadata(self) -> None:
        modules = {path.stem for path in SOURCE.glob("plugins/modules/*.py")}
        runtime = yaml.safe_load((SOURCE / "meta/runtime.yml").read_text())
        self.assertEqual(set(runtime["action_groups"]["all"]), modules)
        self.assertEqual(set(PARAMETERS), modules)
        self.assertEqual(yaml.safe_load((SOURCE / "galaxy.yml").read_text())["version"],
                         DOCUMENT["info"]["version"])


class Values(unittest.TestCase):
    def test_edited_conf(self) -> None:
        text = '\ufeffa=1\r\n# b = 2\n\tc =\u00a0x#y  # z\nd = " #\\"" # z\ne = # z\nf =\n'
        self.assertEqual(settings.parse(text), dict(a="1", c="x#y", d=' #"', e="", f=""))

    def test_round_trip_and_noise(self) -> None:
        dice = random.Random(1)
        for _ in range(5000):
            text = "".join(dice.choices('a1.G #"\\=\t\u00a0', k=dice.randint(0, 9)))
            self.assertEqual(settings.parse(settings.render({"key": text})), {"key": text})
            self.assertEqual(list(settings.parse("key =" + text)), ["key"])
            self.assertEqual(settings.differences({"memory": text}, {"memory": text}), {})

    def test_sizes(self) -> None:
        for text in ("1.5G", "1536m", "1.5 GiB", "1.5gb", "1610612736"):
            self.assertEqual(settings.size_of(text), 3 << 29)
        for text in ("", "+1G", "1,5G", "G"):
            self.assertIsNone(settings.size_of(text))

    def test_agent_addresses(self) -> None:
        local = ["127.0.0.1/8", "fe80::1/64", "0.0.0.0"]
        self.assertIsNone(address_of({"addresses": local}))
        self.assertEqual(address_of({"addresses": [*local, "2001:db8::1/64", "192.0.2.5/24"]}),
                         "192.0.2.5")
