#!/usr/bin/python3
"""What the chart says in two places, made from one: generate.py [--write].

From the server's option reference: the part `config` of the values schema, and the list of options
that a running server takes up by itself. From the schema: the table of values in the README of the
chart. Without --write it tells what is wrong (exit code 1). An option of the server that the chart
does not know yet is not: it cannot be set, and nothing breaks.

With helm installed ($HELM, or on PATH) it also writes the alerts and dashboards of the chart to
deploy/monitoring, for a Prometheus outside Kubernetes.
"""

import json
import os
import re
import sys

import yaml

import chart

ROOT, CHART = chart.ROOT, chart.CHART
REFERENCE = os.path.join(ROOT, "docs", "reference", "options.md")
SCHEMA = os.path.join(CHART, "values.schema.json")
LIVE = os.path.join(CHART, "files", "live-options.txt")
README = os.path.join(CHART, "README.md")
MONITORING = os.path.join(ROOT, "deploy", "monitoring")
TABLE = re.compile(r"(?<=<!-- values -->\n).*?(?=<!-- end of values -->)", re.DOTALL)

# The words of files/rules.yaml outside the chart, in the order of their replacement.
PLAIN_WORDS = (("NODE", "CLUSTER, pod, instance"), ("CLUSTER", "namespace, job, cluster"),
               ("UP", "quorate:up"), ("{SELF}", ""), ("SELF,", ""),
               ("BUDGET", 'namespace="quorate",poddisruptionbudget="quorate"'))
# `up` of the targets that are Quorate nodes. A dead one exports nothing, so the rule remembers it
# through its own result, which also bridges a week without Prometheus. A target that has never
# answered counts while its cluster has more members than Prometheus knows.
TARGETS = ("up and on (NODE) quorate_build_info"
           " or up == 0 and on (NODE) last_over_time(UP[7d])"
           " or up == 0 and on (CLUSTER) count by (CLUSTER) (UP)"
           " < max by (CLUSTER) (sum by (NODE) (quorate_cluster_members))")

# What the chart decides itself, or what has no meaning in a pod.
OWNED = re.compile(r"node\.(name|zone|data_dir)$|listeners|"
                   r"cluster\.(listen|advertise|seeds|tls\..*|"
                   r"bootstrap_expect|allow_plaintext)$|admin\.|metrics\.listen$|log\.file$|"
                   r"metrics\.grpc_health$|console\.(listen|hosts|tls\..*)$|"
                   r"auth\.(allow_anonymous|password_file|acl|ban_file|jwt\..*)$|storage\.sync$")
# Templates read these themselves and know one spelling of each.
READ_BY_CHART = {
    "node.drain_timeout": {"type": "string", "pattern": "^(0|[0-9]+(ms|s|m|h|d))$"},
    "mqtt.retain": {"type": "boolean"},
    "mqtt.shared": {"type": "boolean"},
}


def any_case(pattern):
    """`pattern` with its lowercase letters in either case; JSON Schema has no flag for that."""
    return re.sub("[a-z]", lambda letter: f"[{letter[0]}{letter[0].upper()}]", pattern)


# The spellings of broker/config/units.cpp. M is no unit of time, and Mb/s are bits.
NUMBER = r"([0-9]+\.?[0-9]*|\.[0-9]+)"
TIME_WORDS = "ms|s|h|d|w|y|(msec|sec|second|min|minute|hr|hour|day|week|year)s?"
TIME_UNIT = f"(m|{any_case(TIME_WORDS)})"
TIME = f"({NUMBER} *{TIME_UNIT} *)+"
PER_PERIOD = f" */ *({TIME_UNIT}|{TIME})"
PREFIXED = f"{NUMBER} *{any_case('(k|m|g|t)i?')}"
NO_LIMIT = any_case("off|none|unlimited|false|no|n|0")
# Kind: the pattern of its text, and the schema of what YAML reads as a number or a boolean.
SPELLINGS = {
    "true or false": (any_case("true|yes|y|on|1|false|no|n|off|0"), {"enum": [True, False, 0, 1]}),
    "size": (f"([0-9]+ *|{PREFIXED})[bB]?", {"type": "integer", "minimum": 0}),
    "duration": (f"{NUMBER}|{TIME}", {"type": "number", "minimum": 0}),
    "duration or `never`": (f"{NUMBER}|{TIME}|{any_case('never')}",
                            {"type": "number", "minimum": 0}),
    "rate or `off`": (f"[0-9]+{PER_PERIOD}|{NO_LIMIT}", {"enum": [False, 0]}),
    "byte rate or `off`": (f"([0-9]+ *|{PREFIXED})B?{PER_PERIOD}|{NO_LIMIT}", {"enum": [False, 0]}),
}


def options():
    """(path, type, range, changes with, meaning) of each option of the server."""
    with open(REFERENCE, encoding="utf-8") as text:
        for line in text:
            cells = [cell.strip() for cell in line.strip().strip("|").split(" | ")]
            if len(cells) == 6 and re.fullmatch(r"`[a-z_0-9]+(\.[a-z_0-9]+)+`", cells[0]):
                yield cells[0].strip("`"), cells[1], cells[3], cells[4], cells[5]


def schema_of(kind, bounds, meaning):
    """One option as JSON schema; None: a type that the chart cannot check."""
    common = {"description": meaning}
    if kind == "text":
        return {"type": "string", **common}
    if kind == "count":
        ends = [int(each) for each in re.findall(r"\d+", bounds)]
        limits = dict(zip(("minimum", "maximum"), ends))
        if "hexadecimal" in meaning:  # Helm rounds numbers above 2^53
            return {"type": ["integer", "string"],
                    "pattern": "^(0x[0-9a-fA-F]{1,16}|[0-9a-fA-F]{16})$", **limits, **common}
        return {"type": "integer", **limits, **common}
    if kind == "list of topic filters":
        return {"type": "array", "items": {"type": "string", "minLength": 1},
                "maxItems": int(bounds.split()[-1]), **common}
    if kind in SPELLINGS:
        pattern, other = SPELLINGS[kind]
        return {"anyOf": [{"type": "string", "pattern": f"^({pattern})$"}, other], **common}
    if re.fullmatch(r"`\w+`(, `\w+`)*", kind):
        names = ["warn(ing)?" if name == "warn" else name for name in re.findall(r"`(\w+)`", kind)]
        pattern = any_case("|".join(names)).replace("_", "[_-]")
        return {"type": "string", "pattern": f"^({pattern})$", **common}
    return None


def config_schema():
    sections = {}
    for path, kind, bounds, _, meaning in options():
        made = None if OWNED.match(path) else schema_of(kind, bounds, meaning)
        if path in READ_BY_CHART:
            made = {**READ_BY_CHART[path], "description": meaning}
        if made and path.count(".") == 1:
            section, name = path.split(".")
            sections.setdefault(section, {})[name] = made
    return {"description": "Broker options, such as `mqtt.max_qos` or `limits.publish_rate`. "
                           "Options that the chart sets itself are rejected.",
            "type": "object", "additionalProperties": False,
            "properties": {section: {"type": "object", "additionalProperties": False,
                                     "properties": found}
                           for section, found in sections.items()}}


def live_options():
    return "".join(path + "\n" for path, _, _, changes, _ in options()
                   if changes == "SIGHUP")


def rows(schema, defaults, path=""):
    """(path, default, meaning) of each value that a user sets."""
    for name, each in schema["properties"].items():
        here, default = path + name, defaults.get(name)
        inner = each.get("properties", {}).values()
        if default and all("description" in one for one in inner) and inner:
            yield from rows(each, default, here + ".")
        else:
            yield here, json.dumps(default, ensure_ascii=False), each["description"]


def table(schema):
    with open(os.path.join(CHART, "values.yaml"), encoding="utf-8") as text:
        defaults = yaml.safe_load(text)
    lines = ["| Value | Default | Description |", "|---|---|---|"]
    lines += [f"| `{path}` | `{default}` | {meaning} |"
              for path, default, meaning in rows(schema, defaults)]
    return "\n".join(lines) + "\n"


def wrong(known, wanted, path="config"):
    """Options that the chart would take and the server would not."""
    for name, each in known["properties"].items():
        other = wanted["properties"].get(name, {})
        if "properties" in each and "properties" in other:
            yield from wrong(each, other, f"{path}.{name}")
        elif {**each, "description": ""} != {**other, "description": ""}:
            yield f"{path}.{name}"


def plain_rules():
    """The chart's alerts for jobs of any name."""
    groups = yaml.safe_load(read(os.path.join(CHART, "files", "rules.yaml")))
    # Only the rules of one group run in order, and the alerts on dead nodes are in the first.
    groups[0]["rules"].insert(0, {"record": "quorate:up", "expr": TARGETS})
    for rule in (rule for group in groups for rule in group["rules"]):
        for word, meaning in PLAIN_WORDS:
            rule["expr"] = rule["expr"].replace(word, meaning)
        for key, said in rule.get("annotations", {}).items():
            rule["annotations"][key] = said.replace("NODE", "or $labels.pod $labels.instance")
    return yaml.safe_dump({"groups": groups}, width=100, sort_keys=False)


def monitoring():
    """Files of deploy/monitoring."""
    values = {"admin": {"secretName": "none"}, "monitoring": {"dashboards": {"enabled": True}}}
    made = {"rules.yaml": plain_rules()}
    for each in chart.render(values):
        for name, text in (each.get("data") or {}).items():
            if name.endswith(".json"):
                dashboard = json.loads(re.sub(r"\bpod\b", "instance", text))
                made[f"dashboards/{name}"] = json.dumps(dashboard, indent=1) + "\n"
    return {os.path.join(MONITORING, name): text for name, text in made.items()}


def read(path):
    with open(path, encoding="utf-8") as text:
        return text.read()


def write(path, text):
    with open(path, "w", encoding="utf-8") as out:
        out.write(text)


def main():
    schema = json.loads(read(SCHEMA))
    told = [f"{each} is not as the server has it"
            for each in wrong(schema["properties"]["config"], config_schema())]
    told += [f"{each} does not change while the server runs"
             for each in sorted(set(read(LIVE).split()) - set(live_options().split()))]
    if "--write" in sys.argv:
        schema["properties"]["config"] = config_schema()
        write(SCHEMA, json.dumps(schema, indent=1, ensure_ascii=False) + "\n")
        write(LIVE, live_options())
        write(README, TABLE.sub(lambda _: table(schema), read(README)))
        for path, text in monitoring().items():
            write(path, text)
        return 0
    if TABLE.search(read(README)).group() != table(schema):
        told.append("the table in the chart's README is not that of its schema and values")
    if os.path.exists(chart.HELM):
        told += [f"{os.path.relpath(path, ROOT)} is not as the chart has it"
                 for path, text in monitoring().items()
                 if not os.path.exists(path) or read(path) != text]
    print("".join(line + "\n" for line in told), end="")
    return 1 if told else 0


if __name__ == "__main__":
    sys.exit(main())
