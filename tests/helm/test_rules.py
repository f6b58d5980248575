#!/usr/bin/python3
"""Every alert fires on the fault it is for, and none on a healthy cluster; judged by promtool."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import yaml

import chart

MINUTES = 100  # of each series, a sample a minute; longer windows take what there is
PODS = ("quorate-0", "quorate-1", "quorate-2")
BOUNDS = ("0.001", "0.01", "0.1", "0.25", "0.5", "1", "+Inf")


def level(value):
    return f"{value}x{MINUTES}"


def rising(a_minute, until=MINUTES):
    return f"0+{a_minute}x{until}"


def observed(name, seconds, a_minute=600, **labels):
    """A histogram whose observations all take so long."""
    inner = "".join(f',{key}="{value}"' for key, value in labels.items())
    series = {f'{name}_bucket{{le="{bound}"{inner}}}':
              rising(a_minute if float(bound.replace("+", "")) >= seconds else 0)
              for bound in BOUNDS}
    return {**series, f"{name}_count{{{inner[1:]}}}": rising(a_minute)}


DENIED_DROPS = 'quorate_publish_dropped_total{reason="denied"}'
BUDGET_FULL_IN = 'quorate_queue_budget_full_in_seconds{budget="index"}'
ALLOWED = 'kube_poddisruptionbudget_status_pod_disruptions_allowed{poddisruptionbudget="quorate"}'
BUDGET_USED = 'quorate_queue_budget_used_bytes{budget="index"}'


def of_connector(name, **labels):
    inner = "".join(f',{key}="{value}"' for key, value in labels.items())
    return f'quorate_connector_{name}{{connector="c",partition="0"{inner}}}'


def backlog(name, kind="queue"):
    return f'quorate_backlog_{name}{{kind="{kind}",name="jobs"}}'


def refusals(reason):
    return f'quorate_publish_refused_total{{reason="{reason}"}}'


def of_queue(name, **labels):
    inner = "".join(f',{key}="{value}"' for key, value in labels.items())
    return f'quorate_declared_queue_{name}{{queue="jobs"{inner}}}'


def commands(outcome):
    return f'quorate_device_commands_total{{outcome="{outcome}"}}'


def history_drops(reason):
    return f'quorate_history_dropped_total{{connector="h",reason="{reason}"}}'


TENANT_USE = 'quorate_tenant_usage{tenant="acme",resource="sessions"}'
TENANT_REFUSED = 'quorate_tenant_refused_total{tenant="acme"}'
RUNNING, RETRYING = of_connector("state", state="running"), of_connector("state", state="retrying")
HEALTHY = {
    # Each pod runs one partition. An outage of five minutes is ordinary.
    'quorate_connector_partitions{connector="c"}': level(3),
    RUNNING: "1x5 0x4 1x100", RETRYING: "0x5 1x4 0x100",
    of_connector("state", state="starting"): level(0),
    of_connector("oldest_queued_seconds"): level(300),
    of_connector("saturated_seconds"): "0+60x5 0x100",
    of_connector("points", quality="bad"): "0x5 9x4 0x100",
    of_connector("late_cycles_total"): "0x5 1x100",
    of_connector("queued_bytes"): level(7e8), of_connector("queue_limit_bytes"): level(1e9),
    of_connector("queued_messages"): level(7e5), of_connector("queue_limit_messages"): level(1e6),
    **{of_connector(f"{name}_total"): level(4)
       for name in ("queue_dropped", "dropped", "dead_letters", "remote_sessions_lost",
                    "dead_letter_queue_dropped", "remote_messages_lost")},
    # A pod that becomes a history's leader continues its counts.
    history_drops("bytes"): "_x8 700x100", history_drops("budget"): "_x8 40x100",
    history_drops("age"): "0+100x100", history_drops("purged"): "0x10 500x100",
    # The workers of a busy queue restart, and an empty queue has none.
    of_queue("messages", state="waiting"): level(500), of_queue("workers"): "2x8 0x2 2x100",
    of_queue("messages", state="dead"): level(0), of_queue("stray_workers"): level(0),
    of_queue("oldest_age_seconds"): level(600), of_queue("expired_total"): level(3),
    'quorate_declared_queue_messages{queue="new",state="waiting"}': level(0),
    'quorate_declared_queue_workers{queue="new"}': level(0),
    # Many commands are under way, and a burst of delayed messages is late.
    "quorate_device_commands_open": level(2000), commands("delivered"): rising(6000),
    commands("expired"): level(2), commands("dropped"): level(2),
    "quorate_delayed_messages_refused_total": level(1), "quorate_delayed_messages_denied": level(0),
    "quorate_delayed_messages_fill_ratio": level(0.6),
    "quorate_delayed_messages_overdue_seconds": level(100),
    'quorate_tenant_quota{tenant="acme",resource="sessions"}': level(100),
    TENANT_USE: level(79), TENANT_REFUSED: level(5),
    # Five minutes of pacing are ordinary.
    "quorate_publish_paced_total": "0+600x5 3000x100", "quorate_evictions_total": level(2),
    BUDGET_USED: level(7e7), 'quorate_queue_budget_limit_bytes{budget="index"}': level(1e8),
    'quorate_queue_budget_used_bytes{budget="disk"}': level(1e9),
    'quorate_queue_budget_limit_bytes{budget="disk"}': level(5e9),
    'quorate_publish_dropped_total{reason="queue_budget"}': level(40),
    # A backlog that grows slowly, and a burst into dead letters that are nearly empty.
    BUDGET_FULL_IN: level(7 * 3600),
    backlog("fill_ratio"): level(0.7), backlog("full_in_seconds"): level(7 * 3600),
    backlog("fill_ratio", "queue_dead_letters"): level(0.2),
    backlog("full_in_seconds", "queue_dead_letters"): level(60),
    refusals("queue_full"): level(9), refusals("content"): rising(5),
    "quorate_oldest_offline_session_age_seconds": level(29 * 86400),
    ALLOWED: level(1), "quorate_config_hash": level(7), "quorate_raft_leaderless_groups": level(0),
    "quorate_cluster_view_stale": level(0), "quorate_raft_under_replicated_groups": level(0),
    "quorate_raft_spare_voters": level(1), 'quorate_peers{state="down"}': level(0),
    "quorate_drain_remaining_leaders": level(0), "quorate_drain_remaining_sessions": level(0),
    'quorate_drain_state{state="leaving"}': level(0),
    'quorate_raft_snapshot_total{result="failed"}': level(5),
    'quorate_clock_skew_seconds{peer="b"}': level(0.02),
    "quorate_oldest_queued_age_seconds": level(3600),
    "up": level(1), "quorate_ready": level(1), "process_start_time_seconds": level(-100000),
    'quorate_build_info{version="0.1.0"}': level(1),
    'quorate_raft_groups{role="leader"}': level(22),
    'quorate_raft_groups{role="follower"}': level(44),
    "quorate_raft_leader_changes_total": level(22), "quorate_raft_replicas_stopped": level(0),
    'quorate_raft_state_checks_total{result="failed"}': level(0),
    "quorate_raft_unreplicated": level(0), "quorate_raft_follower_lag": level(20),
    "quorate_raft_proposals_failed_total": level(30),
    'quorate_storage_errors_total{op="sync"}': level(0),
    "quorate_corruption_detected_total": level(0),
    "quorate_disk_free_bytes": level(8e9), "quorate_disk_used_bytes": level(2e9),
    "quorate_disk_state": level(0), "quorate_disk_headroom_bytes": level(7e9),
    "quorate_raft_appends_refused_total": level(0),
    "process_resident_memory_bytes": level(3e8), "quorate_memory_limit_bytes": level(8e8),
    "quorate_overload_level": level(0),
    "process_open_fds": level(900), "process_max_fds": level(1048576),
    'quorate_sockets{transport="tcp"}': level(800), "quorate_connection_limit": level(100000),
    'quorate_link_streams_out{class="consensus"}': level(2),
    'quorate_link_refused_total{reason="cluster_id"}': level(0),
    'quorate_publish_dropped_total{reason="queue_messages"}': level(0),
    'quorate_publish_dropped_total{reason="expired"}': rising(60),
    'quorate_auth_total{result="refused"}': rising(2),
    'quorate_connects_total{result="accepted"}': rising(60),
    'quorate_connections{protocol="5.0"}': level(800),
    'quorate_tls_handshake_failures_total{reason="protocol"}': rising(3),
    "quorate_tls_certificate_ending": level(0),
    'quorate_config_reload_total{result="failed"}': level(0),
    'quorate_log_messages_total{level="error"}': level(0),
    **observed("quorate_raft_commit_seconds", 0.01),
    **observed("quorate_raft_fsync_seconds", 0.01),
    **observed("quorate_event_loop_delay_seconds", 0.001),
    **observed("quorate_link_rtt_seconds", 0.001, **{"class": "consensus"}),
    **observed("quorate_publish_ack_seconds", 0.1, qos="1"),
}
# (alert, what is different on the first node or on all, minutes until it fires)
FAULTS = (
    ("QuorateNodeDown", {"up": "1x10 0x100"}, 14),
    ("QuorateQuorumAtRisk",
     {"quorate_raft_spare_voters": level(0),
      'quorate_peers{state="down"}': level(1)}, 15),
    ("QuorateNoMajority", {"*up": "1x10 0x100", "*quorate_cluster_view_stale": "0x10 stale"}, 13),
    ("QuorateNodeNotReady", {"quorate_ready": "1x10 0x100"}, 17),
    ("QuorateDrainStuck", {"quorate_drain_remaining_leaders": level(3)}, 35),
    ("QuorateBudgetBlocks", {ALLOWED: level(0)}, 35),
    ("QuorateClientsUnbalanced", {'quorate_connections{protocol="5.0"}': level(2700)}, 65),
    ("QuorateRestarts", {"process_start_time_seconds": "0x5 300x5 600x5 900x100"}, 20),
    ("QuorateRejoins", {"quorate_node_rejoins_total": "0x5 1x5 2x5 3x100"}, 20),
    ("QuorateConfigurationsDiffer", {"quorate_config_hash": level(8)}, 35),
    ("QuorateVersionsDiffer", {'quorate_build_info{version="0.1.0"}': "1x5 stale",
                               'quorate_build_info{version="0.2.0"}': "_x5 1x100"}, 50),
    ("QuorateShardsWithoutLeader", {'quorate_raft_groups{role="leader"}': "22x60 0x100"}, 65),
    ("QuorateReplicasMissing", {"*quorate_raft_under_replicated_groups": level(50)}, 35),
    ("QuorateLeadersFlap", {"quorate_raft_leader_changes_total": rising(20)}, 60),
    ("QuorateReplicaStopped", {"quorate_raft_replicas_stopped": "0x10 1x100"}, 15),
    ("QuorateStatesDiffer",
     {'quorate_raft_state_checks_total{result="failed"}': "0x10 1x100"}, 12),
    ("QuorateUnreplicated", {"quorate_raft_unreplicated": "0x10 1x100"}, 15),
    ("QuorateFollowersBehind", {"quorate_raft_follower_lag": "0x10 200000x100"}, 25),
    ("QuorateSnapshotsFail", {'quorate_raft_snapshot_total{result="failed"}': rising(1)}, 20),
    ("QuorateProposalsFail", {"quorate_raft_proposals_failed_total": rising(120)}, 20),
    ("QuorateSlowCommit", observed("quorate_raft_commit_seconds", 0.5), 20),
    ("QuorateSlowDisk", observed("quorate_raft_fsync_seconds", 0.25), 20),
    ("QuorateStorageErrors", {'quorate_storage_errors_total{op="sync"}': "0x10 1x100"}, 12),
    ("QuorateCorruption", {"quorate_corruption_detected_total": "0x10 1x100"}, 12),
    ("QuorateDiskFilling", {"quorate_disk_free_bytes": level(4e8)}, 15),
    ("QuorateDiskFull", {"quorate_disk_state": level(1)}, 5),
    ("QuorateDiskFullTomorrow", {"quorate_disk_headroom_bytes": f"7e9-1e7x{MINUTES}"}, 75),
    ("QuorateAppendsRefused", {"quorate_raft_appends_refused_total": "0x10 9x100"}, 12),
    ("QuorateMemoryHigh", {"process_resident_memory_bytes": level(6e8)}, 20),
    ("QuorateOverload", {"quorate_overload_level": level(1)}, 10),
    ("QuorateRefusesConnects", {"quorate_overload_level": "0x10 2x100"}, 12),
    ("QuorateFileDescriptors", {"process_open_fds": level(900000)}, 15),
    ("QuorateConnectionLimit", {'quorate_sockets{transport="tcp"}': level(90000)}, 15),
    ("QuorateListenerFull", {'quorate_listener_full_total{listener="tcp"}': rising(5)}, 10),
    ("QuorateLoopsLate", observed("quorate_event_loop_delay_seconds", 0.25), 20),
    ("QuorateLinksMissing", {'quorate_link_streams_out{class="consensus"}': "2x10 1x100"}, 15),
    ("QuorateLinksRefused", {'quorate_link_refused_total{reason="cluster_id"}': rising(1)}, 10),
    ("QuorateClocksDiffer", {'quorate_clock_skew_seconds{peer="b"}': level(-0.7)}, 10),
    ("QuorateLinksSlow",
     observed("quorate_link_rtt_seconds", 0.25, **{"class": "consensus"}), 20),
    ("QuorateMessagesWaitLong", {"quorate_oldest_queued_age_seconds": level(90000)}, 15),
    ("QuorateMessagesDropped",
     {'quorate_publish_dropped_total{reason="queue_messages"}': "0x10 7x100"}, 12),
    ("QuorateMessagesLost", {'quorate_publish_dropped_total{reason="refused"}': "0x10 1x100"}, 12),
    ("QuorateDeniedMessagesDropped", {DENIED_DROPS: "0x10 500x100"}, 12),
    ("QuorateQueueFilling", {backlog("fill_ratio", "connector_dead_letters"): level(0.81)}, 5),
    ("QuorateQueueFullSoon", {backlog("full_in_seconds"): level(5 * 3600)}, 5),
    ("QuorateQueueFull", {backlog("refusing"): "_x10 1x100"}, 12),
    ("QuoratePublishesRefused", {refusals("queue_full"): "9x10 10x100"}, 12),
    ("QuorateQueueKeepsOldPolicy", {backlog("old_policy", "connector"): level(1)}, 5),
    ("QuorateQueueWithoutWorkers", {"*" + of_queue("workers"): level(0)}, 10),
    ("QuorateQueueBacklogOld", {of_queue("oldest_age_seconds"): level(1900)}, 5),
    ("QuorateQueueDeadLetters", {of_queue("messages", state="dead"): level(1)}, 5),
    ("QuorateQueueJobsExpired", {of_queue("expired_total"): "3x10 4x100"}, 12),
    ("QuorateQueueFilterDiffers", {of_queue("stray_workers"): level(1)}, 5),
    ("QuorateCommandsFail", {commands("expired"): "2x10 3x100"}, 12),
    ("QuorateCommandsPilingUp", {"*" + commands("delivered"): rising(10)}, 20),
    ("QuorateDelayedRefused", {"quorate_delayed_messages_refused_total": "1x10 2x100"}, 12),
    ("QuorateDelayedFilling", {"quorate_delayed_messages_fill_ratio": level(0.72)}, 5),
    ("QuorateDelayedOverdue", {"quorate_delayed_messages_overdue_seconds": rising(60)}, 10),
    ("QuorateDelayedDenied", {"quorate_delayed_messages_denied": level(1)}, 5),
    ("QuorateTenantNearQuota", {TENANT_USE: level(85)}, 20),
    ("QuorateTenantRefused", {TENANT_REFUSED: "5x10 6x100"}, 12),
    ("QuorateQueueBudgetFullSoon", {BUDGET_FULL_IN: level(5 * 3600)}, 5),
    ("QuoratePublishersPaced", {"quorate_publish_paced_total": rising(60)}, 20),
    ("QuorateSubscriberEvicted", {"quorate_evictions_total": "2x10 3x100"}, 12),
    ("QuorateQueueBudgetHigh", {BUDGET_USED: level(8.5e7)}, 10),
    ("QuorateQueueBudgetDrops",
     {'quorate_publish_dropped_total{reason="queue_budget"}': "40x10 90x100"}, 12),
    ("QuorateSessionsAbandoned",
     {"quorate_oldest_offline_session_age_seconds": level(31 * 86400)}, 65),
    ("QuoratePublishesUnanswered", {refusals("no_quorum"): rising(5)}, 10),
    ("QuorateAcksSlowFast", observed("quorate_publish_ack_seconds", 0.5, qos="1"), 70),
    ("QuorateAcksSlow", observed("quorate_publish_ack_seconds", 0.5, 20, qos="1"), 75),
    ("QuorateLoginsFail", {'quorate_auth_total{result="refused"}': rising(600)}, 20),
    ("QuorateLoginsBlocked", {"quorate_logins_blocked": level(1)}, 5),
    ("QuorateAclTrustsClientIds", {"quorate_acl_trusts_client_ids": level(1)}, 5),
    ("QuorateAclRemoved", {"quorate_acl_removed": level(1)}, 5),
    ("QuorateClientsDenied", {'quorate_acl_total{action="publish",result="denied"}': rising(600)},
     25),
    ("QuorateLimitReached", {'quorate_throttled_total{limit="retained_max"}': rising(600)}, 20),
    ("QuorateAuthHookFailing", {"quorate_auth_hook_failing": level(1)}, 5),
    ("QuorateCrlEnds", {"quorate_tls_crl_ending": level(1)}, 10),
    ("QuorateCrlExpired", {"quorate_tls_crl_expiry_timestamp_seconds": level(300)}, 10),
    ("QuorateFollowersStalled", {"quorate_raft_groups_stalled_follower": level(3)}, 15),
    ("QuorateDiskSlowerThanPeers", {"quorate_disk_slow": level(1)}, 5),
    ("QuorateStorageDamaged", {"quorate_storage_damaged_files": level(1)}, 10),
    ("QuorateStorageRepaired", {"quorate_storage_repairs_total": level(1)}, 10),
    ("QuorateClientsReconnect", {'quorate_connects_total{result="accepted"}': rising(60000)}, 20),
    ("QuorateTlsFails",
     {'quorate_tls_handshake_failures_total{reason="protocol"}': rising(600)}, 25),
    ("QuorateCertificateEnds", {"quorate_tls_certificate_ending": level(1)}, 15),
    ("QuorateCertificateEndsSoon", {"quorate_tls_certificate_ending": level(2)}, 15),
    ("QuorateReloadFailed", {'quorate_config_reload_total{result="failed"}': "0x10 1x100"}, 12),
    ("QuorateErrorsLogged", {'quorate_log_messages_total{level="error"}': "0x10 1x100"}, 12),
    ("QuorateConnectorNotRunning",
     {RUNNING: level(0), of_connector("state", state="starting"): "0x10 1x100"}, 15),
    ("QuorateConnectorQuarantined",
     {RUNNING: level(0), of_connector("state", state="quarantined"): level(1)}, 15),
    ("QuorateConnectorRetrying", {RUNNING: level(0), RETRYING: level(1)}, 15),
    ("QuorateGatewayPointsBad", {of_connector("points", quality="bad"): level(3)}, 25),
    ("QuorateGatewayLate", {of_connector("late_cycles_total"): "0+5x100"}, 25),
    ("QuorateConnectorSaturated", {of_connector("saturated_seconds"): "0+60x100"}, 15),
    ("QuorateConnectorBehind", {of_connector("oldest_queued_seconds"): level(2000)}, 10),
    ("QuorateConnectorQueueFilling", {of_connector("queued_bytes"): level(9e8)}, 5),
    ("QuorateConnectorQueueDrops", {of_connector("queue_dropped_total"): "4x10 9x100"}, 12),
    ("QuorateConnectorDrops", {of_connector("dropped_total"): "4x10 9x100"}, 12),
    ("QuorateConnectorDeadLetters", {of_connector("dead_letters_total"): "4x10 5x100"}, 12),
    ("QuorateConnectorDeadLetterDrops",
     {of_connector("dead_letter_queue_dropped_total"): "4x10 5x100"}, 12),
    ("QuorateConnectorSessionLost", {of_connector("remote_sessions_lost_total"): "4x10 5x100"}, 12),
    ("QuorateConnectorRemoteLoss", {of_connector("remote_messages_lost_total"): "0x10 9x100"}, 12),
    ("QuorateHistoryFull", {history_drops("bytes"): "4x10 900x100"}, 12),
    ("QuorateHistoryTrimmed", {history_drops("budget"): "4x10 900x100"}, 12),
)


def on_pods(series, pods):
    """The samples of each pod, with the labels that Prometheus gives a target."""
    out = {}
    for name, samples in series.items():
        metric, _, labels = name.partition("{")
        for pod in pods:
            own = f'namespace="mqtt",job="quorate-nodes",pod="{pod}"'
            inner = ",".join(filter(None, (own, labels.rstrip("}"))))
            out[f"{metric}{{{inner}}}"] = samples
    return out


def scenario(fault=None, minute=90):
    """A promtool test that lists the alerts which fire."""
    series = on_pods(HEALTHY, PODS)
    for name, samples in (fault or {}).items():
        series |= on_pods({name.lstrip("*"): samples}, PODS if name[0] == "*" else PODS[:1])
    return {"interval": "1m",
            "input_series": [{"series": key, "values": value} for key, value in series.items()],
            "promql_expr_test": [{"eval_time": f"{minute}m", "exp_samples": [],
                                  "expr": 'count by (alertname) (ALERTS{alertstate="firing"})'}]}


def plain_rules():
    with open(os.path.join(chart.ROOT, "deploy", "monitoring", "rules.yaml"),
              encoding="utf-8") as text:
        return yaml.safe_load(text)


def exactly(firing, series, at, interval="1m"):
    """A promtool test: these alerts fire, as (name, job, instance), and no others."""
    return {"interval": interval,
            "input_series": [{"series": key, "values": value} for key, value in series.items()],
            "promql_expr_test": [{
                "eval_time": at,
                "expr": 'count by (alertname, job, instance) (ALERTS{alertstate="firing"})',
                "exp_samples": [{"value": 1, "labels": f'{{alertname="{name}",job="{job}"'
                                 + (f',instance="{instance}"}}' if instance else "}")}
                                for name, job, instance in firing]}]}


def target(job, instance, **series):
    return {f'{name}{{job="{job}",instance="{instance}"}}': samples
            for name, samples in series.items()}


@unittest.skipUnless(shutil.which("promtool"), "promtool is not installed (package prometheus)")
class Rules(chart.ChartCase):
    @classmethod
    def setUpClass(cls):
        if not os.path.exists(chart.HELM):
            return
        values = {"monitoring": {"rules": {"enabled": True}}, "admin": {"secretName": "a"}}
        cls.rules = chart.one(chart.render(values), "PrometheusRule")["spec"]

    def promtool(self, tests, rules=None, every="1m"):
        """(exit code, output) of `promtool test rules`."""
        plan = {"rule_files": ["rules.json"], "evaluation_interval": every, "tests": tests}
        with tempfile.TemporaryDirectory() as folder:
            for name, content in (("rules", rules or self.rules), ("tests", plan)):
                with open(os.path.join(folder, name + ".json"), "w", encoding="utf-8") as out:
                    json.dump(content, out)
            check = subprocess.run(["promtool", "check", "rules", "--lint=all", "--lint-fatal",
                                    "rules.json"], cwd=folder, capture_output=True, text=True,
                                   check=False)
            self.assertEqual(check.returncode, 0, check.stderr)
            done = subprocess.run(["promtool", "test", "rules", "tests.json"], cwd=folder,
                                  capture_output=True, text=True, check=False)
        return done.returncode, done.stdout + done.stderr

    def names(self):
        return [rule["alert"] for group in self.rules["groups"] for rule in group["rules"]]

    def test_a_healthy_cluster_raises_none(self):
        code, out = self.promtool([scenario(), scenario(minute=12), scenario(minute=17)])
        self.assertEqual(code, 0, out)

    def test_each_fires_on_its_fault(self):
        self.assertEqual(sorted(name for name, _, _ in FAULTS), sorted(self.names()))
        tests = [scenario(fault, minute) for _, fault, minute in FAULTS]
        # Each is expected to find nothing, so that what it found is told.
        _, out = self.promtool(tests)
        told = re.split(r"\n\s*expr: ", out)[1:]
        self.assertEqual(len(told), len(FAULTS), out)
        for (name, _, _), found in zip(FAULTS, told):
            with self.subTest(alert=name):
                self.assertIn(f'alertname="{name}"', found)

    def test_outages_fire_while_every_pod_is_scraped_and_ready(self):
        for name, fault in (
                ("QuorateNoMajority", {"*quorate_cluster_view_stale": "0x10 1x100"}),
                ("QuorateShardsWithoutLeader", {"*quorate_raft_leaderless_groups": "0x10 4x100"})):
            with self.subTest(alert=name):
                self.assertIn(f'alertname="{name}"', self.promtool([scenario(fault, 13)])[1])

    def test_a_connector_that_never_ran_and_a_queue_of_small_messages_fire(self):
        for name, fault in (
                ("QuorateConnectorNotRunning",
                 {'*quorate_connector_partitions{connector="new"}': level(1)}),
                ("QuorateConnectorQueueFilling", {of_connector("queued_messages"): level(9e5)})):
            with self.subTest(alert=name):
                self.assertIn(f'alertname="{name}"', self.promtool([scenario(fault, 5)])[1])

    def test_a_nearly_full_backlog_tells_its_time_however_long_that_is(self):
        fault = {backlog("fill_ratio"): level(0.9), BUDGET_USED: level(9e7)}
        self.assertEqual(set(re.findall(r'alertname="(\w+)"', self.promtool([scenario(fault)])[1])),
                         {"QuorateQueueFilling", "QuorateQueueFullSoon", "QuorateQueueBudgetHigh",
                          "QuorateQueueBudgetFullSoon"})

    def test_a_backlog_is_old_at_half_of_its_maximum_age(self):
        tests = [scenario({of_queue("max_age_seconds"): level(age)}, 5) for age in (1300, 1100)]
        self.assertEqual(re.findall(r'alertname="(\w+)"', self.promtool(tests)[1]),
                         ["QuorateQueueBacklogOld"])

    def test_a_steadily_denied_subscriber_is_quiet_but_a_steadily_denied_publisher_is_not(self):
        code, out = self.promtool([scenario({DENIED_DROPS: rising(600)})])
        self.assertEqual(code, 0, out)
        for name, fault in (
                ("QuorateDeniedMessagesDropped", {DENIED_DROPS: "0+60x85 9000+60x20"}),
                ("QuorateClientsDenied", {refusals("denied"): rising(1)})):
            out = self.promtool([scenario(fault)])[1]
            self.assertEqual(re.findall(r'alertname="(\w+)"', out), [name])

    def test_a_file_that_stays_unusable_and_a_node_that_has_stopped_writing_fire(self):
        fault = {'quorate_security_file_stale{file="certificates"}': level(1),
                 "quorate_disk_state": level(2)}
        self.assertEqual(set(re.findall(r'alertname="(\w+)"', self.promtool([scenario(fault)])[1])),
                         {"QuorateReloadFailed", "QuorateDiskFull", "QuorateAppendsRefused"})

    def test_the_node_decides_when_its_certificate_is_due(self):
        tests = [scenario({"quorate_tls_certificate_ending": level(ending)}, 15)
                 for ending in range(3)]
        self.assertEqual(sorted(re.findall(r'alertname="(\w+)"', self.promtool(tests)[1])),
                         ["QuorateCertificateEnds"] * 2 + ["QuorateCertificateEndsSoon"])

    def test_a_starting_node_hides_no_leaderless_shard(self):
        starting = {"*quorate_raft_leaderless_groups": level(4),
                    "quorate_raft_leaderless_groups": level(0), "quorate_cluster_view_stale": "_"}
        out = self.promtool([scenario(starting, 5)])[1]
        self.assertEqual(re.findall(r'alertname="(\w+)"', out), ["QuorateShardsWithoutLeader"])

    def test_a_cluster_whose_targets_vanish_has_no_majority_although_another_is_healthy(self):
        def node(last):
            return {"up": f"1x{last} stale", "quorate_build_info": f"1x{last} stale",
                    "quorate_cluster_view_stale": f"0x{last} stale"}
        series = {**target("healthy", "a", **node(MINUTES)), **target("gone", "b", **node(5))}
        code, out = self.promtool([exactly([("QuorateNoMajority", "gone", "")], series, "20m")],
                                  plain_rules())
        self.assertEqual(code, 0, out)

    def test_starts_in_a_row_are_no_refused_link_but_a_peer_that_stays_unknown_is(self):
        unknown = 'quorate_link_refused_total{reason="unknown_node"}'
        code, out = self.promtool([scenario({unknown: rising(6)}, 10)])
        self.assertEqual(code, 0, out)
        out = self.promtool([scenario({unknown: rising(30)}, 10)])[1]
        self.assertEqual(re.findall(r'alertname="(\w+)"', out), ["QuorateLinksRefused"])

    def test_leaders_flap_only_while_they_keep_changing(self):
        changes = "quorate_raft_leader_changes_total"
        restarts = {changes: "0x10 200x3 400x100"}
        code, out = self.promtool([scenario(restarts, minute) for minute in (19, 25, 31, 37)])
        self.assertEqual(code, 0, out)
        every_eighth_minute = {changes: " ".join(f"{150 * each}x7" for each in range(13))}
        self.assertIn('alertname="QuorateLeadersFlap"',
                      self.promtool([scenario(every_eighth_minute, 60)])[1])

    def test_a_stall_now_and_then_is_nothing_slow(self):
        fault = {}
        for name, label in (("raft_commit", ""), ("raft_fsync", ""), ("event_loop_delay", ""),
                            ("link_rtt", ',class="consensus"')):
            for bound in "1", "+Inf":
                fault[f'quorate_{name}_seconds_bucket{{le="{bound}"{label}}}'] = " ".join(
                    str(600 * minute + 100 * (minute // 4)) for minute in range(MINUTES))
        code, out = self.promtool([scenario(fault, minute) for minute in range(30, 34)])
        self.assertEqual(code, 0, out)

    def test_neither_a_large_disk_nor_a_lost_scrape_is_an_emergency(self):
        large = {"quorate_disk_free_bytes": level(1e11), "quorate_disk_used_bytes": level(2e12)}
        code, out = self.promtool([scenario(large, 15)])
        self.assertEqual(code, 0, out)
        unscraped = {"up": "1x60 0x40", "quorate_cluster_view_stale": "0x60 stale",
                     'quorate_raft_groups{role="leader"}': "22x60 stale"}
        out = self.promtool([scenario(unscraped, 65)])[1]
        self.assertEqual(re.findall(r'alertname="(\w+)"', out), ["QuorateNodeDown"])

    def test_the_plain_rules_fire_on_the_same_faults_with_no_label_but_job_and_instance(self):
        faults = [each for each in FAULTS if each[2] <= 15]
        tests = [scenario(minute=15), *(scenario(fault, minute) for _, fault, minute in faults)]
        plain = json.dumps(tests).replace(r'namespace=\"mqtt\",', "").replace("pod=", "instance=")
        out = self.promtool(json.loads(plain.replace("quorate-nodes", "any")), plain_rules())[1]
        told = re.split(r"\n\s*expr: ", out)[1:]
        self.assertEqual(len(told), len(faults), out)
        for (name, _, _), found in zip(faults, told):
            self.assertIn(f'alertname="{name}"', found)

    def test_a_node_that_has_been_dead_for_a_month_still_alerts_until_its_target_goes(self):
        alive = {"quorate_build_info": "1 1", "quorate_cluster_view_stale": "0 0"}
        series = {**target("edge", "dead", up="1 1 0x70", **alive),
                  **target("edge", "retired", up="1 1 0x20", **alive)}
        firing = [("QuorateNodeDown", "edge", "dead"), ("QuorateNoMajority", "edge", "")]
        code, out = self.promtool([exactly(firing, series, "30d", "12h")], plain_rules(), "12h")
        self.assertEqual(code, 0, out)

    def test_other_programs_raise_none_even_in_the_same_job(self):
        def node(members):
            return {"up": level(1), "quorate_build_info": level(1),
                    "quorate_cluster_view_stale": level(0),
                    "quorate_cluster_members": level(members)}
        series = {**target("all", "single", **node(1)),
                  **target("all", "dead-exporter", up="1x5 0x95"),
                  **target("all", "sick-exporter", up=level(1), process_open_fds=level(99),
                           process_max_fds=level(100), process_start_time_seconds=rising(60)),
                  **target("three", "n1", **node(3)), **target("three", "n2", **node(3)),
                  **target("three", "never-scraped", up=level(0))}
        firing = [("QuorateNodeDown", "three", "never-scraped")]
        code, out = self.promtool([exactly(firing, series, "20m")], plain_rules())
        self.assertEqual(code, 0, out)

    def test_each_has_a_section_in_the_runbook(self):
        with open(os.path.join(chart.ROOT, "docs", "runbook.md"), encoding="utf-8") as text:
            sections = re.findall(r"^## (\w+)$", text.read(), re.MULTILINE)
        self.assertEqual(sorted(sections), sorted(self.names()))
        self.assertGreaterEqual(len(sections), 25)


if __name__ == "__main__":
    unittest.main()
