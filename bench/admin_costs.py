"""The parts of admin.py that measure something other than one call."""

import json
import statistics
import time

from admin_site import Site
from cluster_tables import cell, number, print_table
from cluster_targets import Verdict
from tenants import HASH

IDLE_TENANTS = 5
QUOTA_TRIALS = 10


def idle_percent(site: Site, seconds: float) -> float:
    """Of a core. It leaves out the storage threads, which still compact and scrub the new files."""
    time.sleep(seconds / 2)
    site.meter.begin()
    time.sleep(seconds)
    used = sum(ms for kind, ms in site.meter.ms_by_kind().items() if kind != "storage")
    return used / 10 / (time.monotonic() - site.meter.began)


def idle(site: Site, seconds: float) -> list[Verdict]:
    """Requires: the site has had no tenant yet."""
    without = idle_percent(site, seconds)
    site.call_all("Tenants/TenantCreate", ({"name": f"idle-{n}"} for n in range(IDLE_TENANTS)))
    beside = idle_percent(site, seconds)
    print_table(["idle, with sessions", "% of a core without tenants", f"with {IDLE_TENANTS}"],
                [[number(site.size["sessions"]), number(without), number(beside)]])
    return [Verdict("idle: % of a core that tenants add", beside - without, "<=", 0.1)]


def listing(site: Site, runs: int) -> list[Verdict]:
    def by_quoratectl() -> int:
        return site.ctl("--timeout", "5m", "session", "list", "--limit", "0").count("device-")

    def by_rest() -> int:
        count, after = 0, ""
        while True:
            page = json.loads(site.api.fetch("GET", f"sessions?after={after}")[1])
            count += sum(each["client_id"].startswith("device-") for each in page["items"])
            if not (after := page["next"]):
                return count

    used: dict[str, list[float]] = {"quoratectl": [], "REST": []}
    for _ in range(runs):
        for way, count in zip(used, (by_quoratectl, by_rest)):
            site.meter.begin()
            if (found := count()) != site.size["sessions"]:
                raise RuntimeError(f"{way} has listed {found} of {site.size['sessions']} sessions")
            used[way].append(site.meter.end().ms)
    print_table(["all sessions", *(f"{way}, CPU ms" for way in used)],
                [[number(site.size["sessions"]), *(cell(ms, True) for ms in used.values())]])
    least, rest = (statistics.median(ms) for ms in used.values())
    return [Verdict("all sessions: REST over quoratectl", rest / least if least else None, "<=", 3)]


def quota(site: Site) -> list[Verdict]:
    """Times how soon a tenant's use includes a new session. Requires: the site has its sessions."""
    site.api.call("Tenants/TenantCreate", name="quota", quotas={"sessions": 1000})
    site.api.call("Admin/UserPut", line=f"quota:{HASH}:$tenant:quota")

    def counted() -> int:
        usage = site.api.call("Tenants/TenantList", text="quota")["tenants"][0].get("usage", {})
        return int(usage.get("sessions", 0))

    def stored(client_id: str) -> bool:
        try:
            site.leave_sessions([(client_id, "quota", "command")])
        except RuntimeError:  # the node does not know the user yet
            return False
        return True

    waits = []
    for trial in range(QUOTA_TRIALS):
        site.until(lambda: stored(f"quota-{trial}"), "the tenant's login")
        began = time.monotonic()
        site.until(lambda: counted() > trial, "the session to be counted")
        waits.append(time.monotonic() - began)
    print_table(["sessions", "a tenant's use is known after, s"],
                [[number(site.size["sessions"]), cell(waits, True)]])
    return [Verdict("quota: the longest wait for the use, s", max(waits), "<=", 2)]
