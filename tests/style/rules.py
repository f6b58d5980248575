"""The style rules: each is a function from a Tree to a list of messages.

A message says where, what is wrong and what to do instead. A line may be exempted by a comment on
it or on the line above: `// style-exempt(rule): reason`.
"""

import os
import posixpath
import re
import shutil
import subprocess
import urllib.parse

import markdown_text
from tree import CPP, code_only, functions, python_code, types

# The only headers of cluster that broker may include.
CLUSTER_PUBLIC = ("cluster/runtime/cluster.h", "cluster/runtime/node_look.h",
                  "cluster/runtime/node_request.h",
                  "cluster/sessions/client_facts.h", "cluster/runtime/damage_watch.h",
                  "cluster/steward/disk_judge.h",
                  "cluster/runtime/cluster_survey.h",
                  "cluster/runtime/start_check.h", "cluster/link/system/tls_files.h",
                  "cluster/port/loop_port.h", "cluster/sessions/queue_limits.h",
                  "cluster/link/transport.h", "cluster/link/system/bounded_port.h",
                  "cluster/meta/features.h", "cluster/history/history_query.h",
                  "cluster/topics/usage_tracker.h", "cluster/meta/user_table.h",
                  "cluster/meta/queue_table.h", "cluster/meta/tenant_table.h",
                  "cluster/sessions/job.h",
                  "cluster/sessions/queue_settings.h",
                  "cluster/meta/definition_kinds.h", "cluster/meta/revisions.h",
                  "cluster/sessions/redriven_mark.h", "cluster/meta/line_note.h")
CLUSTER_CORE = ("proto/mqtt", "storage", "cluster/history",
                "cluster/sessions", "cluster/topics", "cluster/shard",
                "cluster/meta", "cluster/group", "cluster/link/link.h", "cluster/steward",
                "cluster/node", "cluster/backup", "cluster/lease", "cluster/stream",
                "cluster/field_list.h", "cluster/mutants.h")
BELOW_WORKER = (*CLUSTER_CORE, "cluster/routes", "cluster/exchange")
# Without broker/admin: the path of a message does not depend on the admin API.
BROKER_PARTS = (*CLUSTER_PUBLIC, "proto/mqtt", "broker/access", "broker/admin_types",
                "broker/audit", "broker/auth", "broker/config", "broker/content", "broker/hook",
                "broker/history", "broker/http", "broker/mqtt", "broker/net", "broker/queues",
                "broker/tenants", "broker/tracing")
# What each folder may include besides itself; `name.h` allows one header of a folder. Everything
# may include proto/base. The longest folder that fits a file decides.
MAY_INCLUDE = {
    "proto/base": (),
    "proto/mqtt": (),
    "proto/audit": (),
    "proto/backup": (),
    "proto/pem": (),
    "proto/sparkplug": (),
    "storage": (),
    "cluster/raft": (),
    "cluster/sessions": ("proto/mqtt", "storage/state_store.h", "storage/keys.h",
                         "cluster/topics/destination.h", "cluster/topics/replay.h",
                         "cluster/topics/state_key.h", "cluster/topics/user_counts.h",
                         "cluster/topics/selector.h", "cluster/topics/group_parts.h",
                         "cluster/topics/shard_usage.h", "cluster/mutants.h"),
    "cluster/topics": ("proto/mqtt", "storage/state_store.h", "storage/keys.h",
                       "cluster/sessions/queue_limits.h", "cluster/mutants.h"),
    "cluster/history": ("proto/mqtt", "storage/state_store.h", "storage/keys.h",
                        "cluster/topics/state_key.h", "cluster/mutants.h"),
    "cluster/lease": ("cluster/mutants.h",),
    "cluster/stream": ("proto/mqtt", "cluster/raft/configuration.h",
                       "cluster/lease", "cluster/sessions", "cluster/topics",
                       "cluster/shard/command.h", "cluster/mutants.h"),
    "cluster/meta": ("proto/mqtt", "storage/state_store.h", "storage/keys.h",
                     "cluster/topics/state_key.h", "cluster/topics/destination.h",
                     "cluster/raft/configuration.h", "cluster/group/group_ids.h",
                     "cluster/sessions/queue_settings.h", "cluster/field_list.h",
                     "cluster/mutants.h"),
    "cluster/shard": ("proto/mqtt", "storage/state_store.h", "storage/keys.h",
                      "cluster/history", "cluster/sessions", "cluster/topics",
                      "cluster/field_list.h", "cluster/mutants.h"),
    "cluster/group": ("storage", "cluster/raft", "cluster/link/link.h",
                      "cluster/mutants.h"),
    "cluster/link": ("proto/quorate", "proto/pem"),
    "proto/quorate": (),
    "cluster/routes": ("proto/mqtt", "cluster/topics/selector.h", "cluster/topics/group_parts.h"),
    "cluster/exchange": (*CLUSTER_CORE, "cluster/routes"),
    "cluster/port": BELOW_WORKER,
    "cluster/worker/publish": BELOW_WORKER,
    "cluster/worker/services": BELOW_WORKER,
    "cluster/worker/flow": (*BELOW_WORKER, "cluster/worker/services"),
    "cluster/worker/leader": (*BELOW_WORKER, "cluster/worker/services", "cluster/worker/flow"),
    "cluster/worker": BELOW_WORKER,
    "cluster/runtime": (*BELOW_WORKER, "cluster/port", "cluster/worker",
                        "cluster/control/safety.h"),
    "cluster/control": ("cluster/meta", "cluster/raft", "cluster/lease",
                        "cluster/group/group_ids.h", "cluster/topics/destination.h"),
    "cluster/node": ("storage", "cluster/control", "cluster/group", "cluster/lease",
                     "cluster/link/link.h", "cluster/meta", "cluster/raft/configuration.h",
                     "cluster/topics/destination.h"),
    "cluster/backup": ("proto/backup", "storage", "cluster/group", "cluster/link/link.h",
                       "cluster/meta", "cluster/node", "cluster/raft/configuration.h",
                       "cluster/shard", "cluster/topics", "proto/mqtt",
                       "cluster/control/placement.h", "cluster/raft/messages.h",
                       "cluster/history/history_records.h", "cluster/sessions/session.h",
                       "cluster/sessions/job.h"),
    "cluster/steward": ("storage", "cluster/control", "cluster/meta", "cluster/lease",
                        "cluster/group", "cluster/link/link.h", "cluster/raft",
                        "cluster/mutants.h"),
    "cluster": (),
    "broker/net": ("proto/mqtt", "proto/pem", "broker/mqtt/channel.h"),
    "broker/http": ("proto/pem", "broker/net/trusted_proxies.h"),
    "broker/mqtt": ("proto/mqtt",),
    "broker/tenants": (*CLUSTER_PUBLIC, "proto/mqtt"),
    "broker/auth": ("proto/mqtt/topic.h", "proto/mqtt/utf8.h", "proto/mqtt/mount.h",
                    "broker/http", "broker/net/address.h",
                    "broker/net/stages/tls_context.h", "broker/access/client_rules.h",
                    "broker/config/mosquitto/dynamic_security.h"),
    "broker/access": ("proto/mqtt", "broker/auth/principal.h", "broker/config/rule_list.h",
                      "broker/config/yaml_document.h", "broker/net/address.h",
                      "broker/net/address_range.h", "broker/tenants/tenant_table.h"),
    "broker/audit": ("proto/audit",),
    "broker/config": ("broker/net/address_range.h", "cluster/meta/features.h",
                      "proto/pem/cipher_list.h", "proto/mqtt/tenant_record.h",
                      "proto/mqtt/topic.h"),
    "broker/content": ("proto/mqtt", "broker/config/paths.h", "broker/config/rule_list.h",
                       "broker/config/units.h"),
    "broker/history": ("proto/mqtt", "broker/auth/principal.h", "broker/config/units.h",
                       "cluster/history/history_query.h"),
    "broker/hook": ("proto/pem", "proto/mqtt/topic.h", "proto/mqtt/utf8.h", "broker/http",
                    "broker/auth/principal.h", "broker/auth/secret.h",
                    "broker/access/client_rules.h"),
    "broker/queues": ("proto/mqtt", "broker/auth/principal.h", "broker/access",
                      "broker/config/rule_list.h", "broker/config/units.h",
                      "cluster/sessions/queue_limits.h"),
    "broker/tracing": ("proto/mqtt", "proto/sparkplug/topic.h",
                       "broker/hook/service_channel.h", "broker/net/address.h"),
    "broker/admin_types": ("proto/mqtt/types.h",),
    "broker/admin": (*CLUSTER_PUBLIC, "proto/pem", "broker/auth/secret.h", "proto/mqtt",
                     "proto/sparkplug", "broker/tracing/topic_tail.h", "broker/admin_types",
                     "broker/tracing/trace_join.h", "broker/metrics/http_endpoint.h",
                     "broker/history", "broker/metrics/families.h", "broker/auth/work_pool.h",
                     "broker/tenants", "broker/inspect/requests.h",
                     "broker/security/cluster_bans.h",
                     "broker/security/cluster_tokens.h", "broker/security/record_fingerprint.h"),
    "broker/security": BROKER_PARTS,
    "broker/metrics": BROKER_PARTS,
    "broker/frontend": (*BROKER_PARTS, "proto/sparkplug",
                        "broker/security", "broker/metrics"),
    "broker/connector": ("proto/mqtt", "broker/config/units.h", "broker/config/yaml_document.h",
                         "cluster/sessions/queue_limits.h", "proto/pem", "proto/sparkplug",
                         "broker/history/history_directory.h", "broker/http"),
    "broker/connector/runtime": (*BROKER_PARTS, "broker/connector", "broker/metrics",
                                 "broker/frontend"),
    "broker/edge/quic": (*BROKER_PARTS, "broker/frontend", "broker/edge/udp/udp_host.h"),
    "broker/edge/publish": (*BROKER_PARTS, "broker/frontend"),
    "broker/edge/mqttsn": (*BROKER_PARTS, "broker/frontend", "broker/edge/udp"),
    "broker/edge/udp": (*BROKER_PARTS, "broker/frontend"),
    "broker/console": ("broker/admin", "broker/http", "broker/net", "proto/mqtt/utf8.h"),
    "broker/import": (*BROKER_PARTS, "broker/security"),
    "broker/inspect": (*BROKER_PARTS, "broker/security", "broker/metrics", "broker/frontend",
                       "broker/connector", "storage/disk_watch.h", "proto/pem",
                       "proto/sparkplug/topic.h", "broker/admin"),
    "broker/server": (*BROKER_PARTS, "broker/security", "broker/metrics", "broker/frontend",
                      "broker/connector", "broker/import", "broker/inspect", "broker/edge/publish",
                      "broker/edge/udp", "broker/edge/mqttsn/gateway.h",
                      "broker/edge/quic/server.h", "storage",
                      "broker/console/console_server.h", "broker/admin", "proto/pem"),
    "broker/ctl": ("proto/audit", "proto/backup", "proto/mqtt", "proto/pem", "proto/quorate",
                   "broker/config/units.h", "broker/config/yaml_document.h",
                   "cluster/meta/features.h", "broker/admin_types/failing_replicas.h",
                   "broker/admin_types/request_metric.h", "broker/admin_types/socket_name.h",
                   "broker/config/mosquitto/dynamic_security.h"),
    "bench": ("proto", "storage", "cluster", "broker", "bench", "tests"),
    "tests": ("proto", "storage", "cluster", "broker", "bench", "tests"),
}
# No clock, thread, lock, file, socket or randomness.
PURE = ("proto/mqtt", "proto/audit", "proto/backup", "cluster/raft", "cluster/sessions",
        "cluster/topics", "cluster/meta", "cluster/lease", "cluster/stream", "cluster/shard",
        "cluster/control", "cluster/history", "broker/mqtt", "broker/access", "broker/history",
        "broker/connector/bridge/core")
# Where a reference count per message would be felt.
HOT = ("proto/mqtt", "cluster", "broker/mqtt")
FOREIGN_IN_HEADERS = re.compile(
    r"<(rocksdb/|grpc|google/protobuf|spdlog/|fmt/|uv\.h|openssl/|yaml-cpp/|prometheus/|wslay/"
    r"|boost/|CLI/|xxhash|nlohmann/(?!json_fwd))")
LEVEL_CAVEAT = r"(?i)feature\slevel(\]\([^)]*\))?\s(is\s|of\s)?\d"
MAY_NAME_LEVELS = ("docs/upgrading.md", "docs/formats.md", "docs/membership.md",
                   "docs/replication-rules.md")
# A measurement names the commit that it was taken on.
MAY_NAME_COMMITS = ("docs/formats.md", "docs/performance.md")
INDEX = "docs/README.md"
# Pages for those who change the code. They may use the words of its comments.
INTERNALS = ("docs/architecture.md", "docs/contributing.md", "docs/formats.md",
             "docs/membership.md", "docs/reading-the-code.md", "docs/replication-rules.md",
             "docs/testing.md")
# (pattern, the name to use instead)
RETIRED_NAMES = (
    (r"far[\s-]+side", "remote system"),
    (r"(memory|bound)\s+session|non-durable", "clean session"),
    (r"fail-over", "failover"),
)
TOP_LEVEL = {".ci", ".clang-format", ".clang-tidy", ".flake8", ".github", ".gitignore", ".mypy.ini",
             ".shellcheckrc", "CMakeLists.txt", "LICENSE", "README.md", "SECURITY.md", "bench",
             "broker", "cluster", "deploy", "docs", "helm", "proto", "storage", "tests"}
FUNCTION_LINES_MAX = 70
COLUMNS_MAX = 100

# (name, pattern on code without comments and strings, folders or None for all, what to do instead)
FORBIDDEN_CODE = (
    ("new", r"\bnew\s+[A-Za-z_:(]", None, "use a member, a value or std::make_unique"),
    ("delete", r"(?<!=)(?<!= )\bdelete\b", None, "let an owner (unique_ptr, container) destroy it"),
    ("iostream", r"\bstd::c(out|err|log)\b|<iostream>", None,
     "use the Log of proto/base/log.h, or fmt in a program's main"),
    ("format", r"\bstd::format\b|<format>", None, "use fmt in a .cpp file"),
    ("assert", r"(?<!static_)\bassert\s*\(|<cassert>", None, "use ASSERT of proto/base/assert.h"),
    ("expected", r"\bstd::expected\b", None, "use Result of proto/base/result.h"),
    ("removed-api", r"\bgpr_(set_log_\w+|log)\b|\b(SetLogHandler|LogSilencer)\b|stubs/logging\.h",
     None, "current gRPC and Protobuf lack it; use proto/quorate/library_log.h"),
    ("removed-api", r"\b(always_print_primitive_fields|AddError)\b", None,
     "Protobuf 26 has always_print_fields_with_no_presence and RecordError instead"),
    ("removed-api", r"\bDB::Open\w*", None, "RocksDB 11 changed it; use storage/rocks_open.h"),
    ("removed-api", r"<fmt/core\.h>|\bfmt::localtime\b", None,
     "fmt 12 changed or removed it; use <fmt/format.h>, or localtime_r"),
    ("coroutine", r"\bco_(await|yield|return)\b", None, "use a state machine that posts"),
    ("using-std", r"\busing\s+namespace\s+std\s*;", None, "name std:: where it is used"),
    ("shared_ptr", r"\b(std::shared_ptr|std::make_shared|std::weak_ptr)\b", HOT,
     "use one owner and post values, or SharedBytes for payloads"),
    ("clock", r"\b(steady|system|high_resolution)_clock\b|\bclock_gettime\b|\btime\s*\(\s*nullptr",
     PURE, "time arrives as a tick or inside the command"),
    ("thread", r"\bstd::(thread|mutex|shared_mutex|condition_variable|atomic|lock_guard"
     r"|unique_lock|call_once)\b|\bthread_local\b", PURE, "pure code belongs to one thread"),
    ("random", r"\bs?rand\s*\(|\brandom_device\b|\bmt19937", PURE,
     "take a quorate::Random that was seeded outside"),
    ("std-hash", r"\bstd::hash\b", PURE, "use proto/base/hash.h: placement must not differ"),
    ("file", r"\bstd::[io]?fstream\b|\bfopen\s*\(|(?<![\w>])::(open|socket)\s*\(", PURE,
     "pure code has no files"),
    ("sleep", r"\b(sleep_for|sleep_until|usleep|nanosleep)\b|(?<![\w.>])sleep\s*\(", ("tests",),
     "wait for a condition with a deadline"),
)
# What pauses for a time, by the end of a file's name.
SLEEPS = {
    ".py": r"\bsleep\b|\bEvent \( \) \. wait \(|\bselect \( \[ \] , \[ \] , \[ \] ,",
    ".sh": r"(^|[;&|({]|\bdo|\bthen|\belse)[ \t]*sleep\b",
    (".js", ".html"): r"\bset(Timeout|Interval)\b",
}
# The only files of tests that may, and why.
MAY_SLEEP = {
    "tests/system/lib/wait.py": "the pause of every loop that waits for a condition, and time as "
                                "the stimulus of a test",
    "tests/system/lib/login_fleet.py": "the pause of a device before it tries again",
    "tests/install/service.sh": "the pause of a loop with a deadline, in a shell",
    "tests/interop/js/scenarios.js": "a deadline: the timer ends the test that waits",
}
# The same on the whole text, comments included.
FORBIDDEN_TEXT = (
    ("todo", r"\b(TODO|FIXME|XXX|HACK)\b", "finish it, or say what is so and why"),
    ("banner", r"^\s*(//|/\*)\s*[-=*#~]{4,}", "a comment gives a reason; drop the line"),
    ("local-path", r"(?<![\w.])/(work|home/\w+|root)/", "name paths relative to the project"),
)


def folder_of(path):
    """The longest folder of MAY_INCLUDE that holds the file; None if there is none."""
    folders = [each for each in MAY_INCLUDE if path.startswith(each + "/")]
    return max(folders, key=len) if folders else None


def exempt(lines, number, rule):
    """Whether line `number` (from 1) is exempted from a rule."""
    mark = f"style-exempt({rule}): "
    return any(mark in lines[at] for at in (number - 1, number - 2) if 0 <= at < len(lines))


def matches(text, pattern):
    for match in re.finditer(pattern, text, re.MULTILINE):
        yield text.count("\n", 0, match.start()) + 1, match


def include_direction(tree):
    """Includes point one way: proto <- storage <- cluster <- broker."""
    out = []
    for path in tree.cpp():
        home = folder_of(path)
        if home is None:
            out.append(f"{path}: the folder is not in MAY_INCLUDE of tests/style/rules.py; add it")
            continue
        allowed = (home, "proto/base", *MAY_INCLUDE[home])
        for line, match in matches(tree.read(path), r'^#include "([^"]+)"'):
            target = match.group(1)
            if "/" not in target:
                out.append(f"{path}:{line}: {target}: include by the path from the project's root")
            elif not any(target == each or target.startswith(each + "/") for each in allowed):
                out.append(f"{path}:{line}: {home} may not include {target}; it may include "
                           f"{', '.join(allowed)}")
    return out


def foreign_headers(tree):
    """Headers of libraries stay out of our headers."""
    out = []
    for path in tree.cpp(tests=False):
        if not path.endswith(".h"):
            continue
        text = tree.read(path)
        for line, match in matches(text, r"^#include (<[^>]+>)"):
            if FOREIGN_IN_HEADERS.match(match.group(1)):
                out.append(f"{path}:{line}: {match.group(1)} in a header; forward-declare or hide "
                           "it behind a pimpl, and include it in the .cpp file")
    return out


def fmt_headers(tree):
    """From fmt 11 on, only <fmt/ranges.h> declares fmt::join."""
    return [f"{path}: fmt::join needs #include <fmt/ranges.h>" for path in tree.cpp()
            if "fmt::join(" in tree.read(path) and "<fmt/ranges.h>" not in tree.read(path)]


def header_form(tree):
    """A header opens with its documentation and has #pragma once."""
    out = []
    for path in tree.cpp(tests=False):
        if not path.endswith(".h"):
            continue
        text = tree.read(path)
        if not text.startswith("//"):
            out.append(f"{path}:1: expected a comment that says what lives here")
        if "#pragma once" not in text:
            out.append(f"{path}:1: expected #pragma once")
    return out


def function_length(tree):
    """At most 70 lines."""
    return [f"{path}:{first}: a function of {length} lines; split it, {FUNCTION_LINES_MAX} is the "
            "most"
            for path in tree.cpp() for first, length in functions(tree.read(path))
            if length > FUNCTION_LINES_MAX]


def line_length(tree):
    """At most 100 columns."""
    out = []
    for path in tree.files:
        if not path.endswith((*CPP, ".py", ".sh")):
            continue
        lines = tree.read(path).splitlines()
        for number, line in enumerate(lines, 1):
            if len(line) > COLUMNS_MAX and not exempt(lines, number, "line"):
                out.append(f"{path}:{number}: {len(line)} columns; {COLUMNS_MAX} is the most")
    return out


def readme(tree):
    """The README.md of a folder with code is at most a page."""
    out = []
    folders = {os.path.dirname(path) for path in tree.cpp(tests=False)}
    folders |= {f"tests/{each}" for each in ("chaos", "fuzz", "helm", "interop", "sim", "style",
                                             "system", "unit")
                if any(path.startswith(f"tests/{each}/") for path in tree.files)}
    for folder in sorted(folders):
        path = f"{folder}/README.md"
        if path in tree.files and tree.read(path).count("\n") > 80:
            out.append(f"{path}: longer than a page (80 lines)")
    return out


def forbidden_words(tree):
    """Words that have a better replacement."""
    out = []
    for path in tree.cpp():
        text = tree.read(path)
        lines, code = text.splitlines(), code_only(text)
        # A header's name is blanked with neither quotes nor brackets, so <iostream> is seen.
        for rule, pattern, folders, instead in FORBIDDEN_CODE:
            if folders and not any(path.startswith(each + "/") for each in folders):
                continue
            for number, match in matches(code, pattern):
                if not exempt(lines, number, rule):
                    out.append(f"{path}:{number}: {match.group(0).strip()}: {instead} [{rule}]")
    for path in tree.files:
        if not path.endswith((*CPP, ".py", ".sh", ".cmake", ".md", "CMakeLists.txt")):
            continue
        text = tree.read(path)
        lines = text.splitlines()
        for rule, pattern, instead in FORBIDDEN_TEXT:
            if path.startswith("tests/style/"):
                continue  # the rules and their bad samples
            for number, match in matches(text, pattern):
                if not exempt(lines, number, rule):
                    out.append(f"{path}:{number}: {match.group(0).strip()}: {instead} [{rule}]")
    return out


def sleeps(tree):
    """Tests wait for a condition with a deadline; nothing but what is named here sleeps."""
    out = []
    for path in tree.files:
        if not path.startswith("tests/"):
            continue
        pattern = next((SLEEPS[end] for end in SLEEPS if path.endswith(end)), None)
        if pattern is None:
            continue
        text = tree.read(path)
        found = list(matches(python_code(text) if path.endswith(".py") else text, pattern))
        if path in MAY_SLEEP and not found:
            out.append(f"{path}: does not sleep any more; take it out of MAY_SLEEP")
        elif path not in MAY_SLEEP:
            out += [f"{path}:{line}: {match.group(0).strip()}: wait for a condition with a "
                    "deadline (tests/system/lib/wait.py)" for line, match in found]
    return out


def program_of(path):
    """What a file is linked into: the product, the benches, or a program of tests."""
    if path.startswith("tests/fuzz/") and path.endswith(".cpp"):
        return path
    if path.startswith("tests/"):
        return "/".join(path.split("/")[:2])  # its folders share programs
    return "bench" if path.startswith("bench/") else "product"


def one_definition(tree):
    """A class name belongs to one file of a program; two would be mixed up by the linker."""
    places = {}
    for path in tree.cpp():
        text = tree.read(path)
        for line, name in types(text):
            if exempt(text.splitlines(), line, "one_definition"):
                continue  # stands in for the other at link time
            places.setdefault((program_of(path), name), []).append(f"{path}:{line}")
    out = []
    for (program, name), here in sorted(places.items()):
        others = places.get(("product", name), []) if program != "product" else []
        if len({each.split(":")[0] for each in here + others}) > 1:
            out.append(f"{here[-1]}: {name} is also defined at {(others + here)[0]}; rename one or "
                       "move it into an anonymous namespace")
    return out


def documented_options(tree):
    """An option that a page names, such as `mqtt.max_qos`, is one of the server's."""
    made = "docs/reference/options.md"
    reference = tree.read(made)
    known = set(re.findall(r"^\| `([a-z_0-9.]+)`", reference, re.MULTILINE))
    known |= {path.rsplit(".", 1)[0] for path in known}
    sections = "|".join(sorted({path.split(".")[0] for path in known if "." in path}))
    return [f"{path}:{line}: there is no option {match.group(1)}"
            for path in tree.files
            if path.endswith(".md") and path != made and not path.startswith("helm/")
            for line, match in matches(tree.read(path), rf"`((?:{sections})\.[a-z_0-9.]+)[`:= ]")
            if match.group(1) not in known and not re.search(r"\.(h|py|proto)$", match.group(1))]


def documented_defaults(tree):
    """A quantity in parentheses behind an option, as in `mqtt.max_qos` (2), is its default."""
    defaults = dict(re.findall(r"^\| `([a-z_0-9.]+)` \| [^|]* \| `([^|]*)` \|",
                               tree.read("docs/reference/options.md"), re.MULTILINE))
    pattern = r"(?<!times )`([a-z_0-9.]+)`\s\((\d[\d,]*(?: \w+)?)\)"
    return [f"{path}:{line}: the default of {match[1]} is {defaults[match[1]]}, not {match[2]}"
            for path in tree.files if path.endswith(".md") and path != "docs/upgrading.md"
            for line, match in matches(tree.read(path), pattern)
            if match[1] in defaults and normalized(defaults[match[1]]) != normalized(match[2])]


def normalized(quantity):
    """Without blanks and separators, and a duration in seconds: 1 minute, 1m and 60 s are equal."""
    text = re.sub(r"[, ]", "", quantity)
    duration = re.fullmatch(r"(\d+)([smhd])(?:(?:econd|inute|our|ay)s?)?", text)
    seconds = {"s": 1, "m": 60, "h": 3600, "d": 86400}
    return f"{int(duration[1]) * seconds[duration[2]]}s" if duration else text


def present_manual(tree):
    """The manual describes this version: no caveats about feature levels, no commits as names."""
    commits = re.findall(r"\| ([0-9a-f]{7})[0-9a-f]* \|", tree.read("docs/formats.md"))
    out = []
    for path in tree.files:
        if not path.endswith(".md") or not path.startswith(("README", "docs/")):
            continue
        text = tree.read(path)
        if path not in MAY_NAME_LEVELS:
            out += [f"{path}:{line}: what depends on a feature level belongs in docs/upgrading.md"
                    for line, _ in matches(text, LEVEL_CAVEAT)]
        if commits and path not in MAY_NAME_COMMITS:
            out += [f"{path}:{line}: {match[0]}: name the release by its version"
                    for line, match in matches(text, "|".join(commits))]
    return out


def manual_pages(tree):
    return [path for path in tree.files if path.startswith("docs/") and path.endswith(".md")]


def manual_index(tree):
    """The index links to every page of the manual."""
    index = tree.read(INDEX) if INDEX in tree.files else ""
    linked = {link_target(INDEX, link)[0] for _, link in markdown_text.relative_links(index)}
    return [f"{path}: {INDEX} has no link to it; list it under its reader"
            for path in manual_pages(tree) if path != INDEX and path not in linked]


def retired_names(tree):
    """One thing has one name in the pages for users."""
    return [f"{path}:{line}: {' '.join(match[0].split())}: say \"{instead}\""
            for path in tree.files
            if path.endswith(".md") and path.startswith(("README", "docs/", "helm/"))
            and path not in INTERNALS
            for pattern, instead in RETIRED_NAMES
            for line, match in matches(tree.read(path), rf"(?i)\b(?:{pattern})")]


def link_target(path, link):
    """The file or folder, and the anchor, that a relative link in the page `path` leads to."""
    name, _, anchor = (urllib.parse.unquote(part) for part in link.partition("#"))
    if not name:
        return path, anchor
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), name)), anchor


def markdown_links(tree):
    """Every relative link in a Markdown file leads to a tracked file or folder, and its anchor."""
    known = {"."}
    for path in tree.files:
        while path and path not in known:
            known.add(path)
            path = posixpath.dirname(path)
    pages = {path: tree.read(path) for path in tree.files if path.endswith(".md")}
    anchors = {path: markdown_text.anchors(text) for path, text in pages.items()}
    out = []
    for path, text in pages.items():
        for line, link in markdown_text.relative_links(text):
            target, anchor = link_target(path, link)
            if target not in known:
                out.append(f"{path}:{line}: {link}: git tracks no {target}; fix or remove the link")
                continue
            page = target if target in pages else posixpath.normpath(f"{target}/README.md")
            if anchor and page in pages and anchor not in anchors[page]:
                out.append(f"{path}:{line}: {link}: {page} has no heading with this anchor")
    return out


def catch_shim(tree):
    """Catch2 comes through tests/unit/catch.h, because versions 2 and 3 differ."""
    return [f'{path}:{line}: use #include "tests/unit/catch.h"'
            for path in tree.cpp() if path != "tests/unit/catch.h"
            for line, _ in matches(tree.read(path), r"^#include <catch2/")]


def top_level(tree):
    """Nothing at the top but what is expected there."""
    names = {path.split("/")[0] for path in tree.files}
    return [f"{name}: does not belong to the top level; move it into a folder"
            for name in sorted(names - TOP_LEVEL)]


def formatted(tree):
    """clang-format 16 changes nothing; None when it is not installed."""
    program = shutil.which("clang-format-16")
    files = [os.path.join(tree.root, path) for path in tree.cpp()]
    if program is None:
        return None
    if not files:
        return []
    done = subprocess.run([program, "--dry-run", *files], capture_output=True, text=True,
                          check=False, cwd=tree.root)
    wrong = sorted(set(re.findall(r"^(\S+?):\d+:\d+: warning", done.stderr, re.MULTILINE)))
    return [f"{os.path.relpath(path, tree.root)}: run clang-format-16 -i on it" for path in wrong]


RULES = (include_direction, foreign_headers, fmt_headers, header_form, function_length,
         line_length, readme, forbidden_words, sleeps, one_definition, documented_options,
         documented_defaults, present_manual, manual_index, retired_names,
         markdown_links, catch_shim, top_level, formatted)
