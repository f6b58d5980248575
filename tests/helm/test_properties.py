#!/usr/bin/python3
"""What single values do, and what stays as it is."""

import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

import chart
from test_render import pod_of, values_of

POD_NAME = "statefulset.kubernetes.io/pod-name"


def nodes_of(values=None, **options):
    """(objects, StatefulSet, labels of its pods, specification of its pods)"""
    values = {"admin": {"secretName": "a"}, "auth": {"usersSecret": "u"}, **(values or {})}
    objects = chart.render(values, **options)
    nodes = chart.one(objects, "StatefulSet")
    return objects, nodes, *pod_of(nodes)


class WithoutValues(chart.ChartCase):
    def test_three_nodes_with_disks_that_start_at_once(self):
        objects, nodes, _, pod = nodes_of()
        self.assertEqual(nodes["spec"]["replicas"], 3)
        self.assertEqual(nodes["spec"]["podManagementPolicy"], "Parallel")
        claim = nodes["spec"]["volumeClaimTemplates"][0]["spec"]
        self.assertEqual(claim["resources"]["requests"]["storage"], "10Gi")
        self.assertEqual(nodes["spec"]["persistentVolumeClaimRetentionPolicy"],
                         {"whenDeleted": "Retain", "whenScaled": "Retain"})
        names = chart.one(objects, "Service", "-nodes")["spec"]
        self.assertEqual((names["clusterIP"], names["publishNotReadyAddresses"]), ("None", True))
        self.assertEqual(chart.one(objects, "PodDisruptionBudget")["spec"]["maxUnavailable"], 1)
        self.assertEqual([each["whenUnsatisfiable"] for each in pod["topologySpreadConstraints"]],
                         ["DoNotSchedule", "ScheduleAnyway"])

    def test_the_three_probes_ask_three_questions_on_the_port_for_metrics(self):
        container = nodes_of()[3]["containers"][0]
        probes = [container[name] for name in ("startupProbe", "livenessProbe", "readinessProbe")]
        self.assertEqual([each.get("httpGet", each.get("tcpSocket")) for each in probes],
                         [{"port": "metrics"}, {"path": "/healthz", "port": "metrics"},
                          {"path": "/readyz", "port": "metrics"}])

    def test_only_labelled_pods_of_the_namespace_reach_the_listener(self):
        objects = nodes_of()[0]
        self.assertEqual(chart.one(objects, "Service", "quorate")["spec"]["type"], "ClusterIP")
        rules = chart.one(objects, "NetworkPolicy")["spec"]["ingress"]
        by_port = {rule["ports"][0]["port"]: rule["from"] for rule in rules}
        self.assertEqual(by_port["mqtt"],
                         [{"podSelector": {"matchLabels": {"quorate-client": "true"}}}])
        self.assertEqual(set(by_port), {"mqtt", "links", "admin", "metrics"})

    def test_the_ports_of_a_mesh_admit_the_peers_of_the_other_rules_and_nobody_else(self):
        values = values_of("neighbours")
        values["networkPolicy"]["meshPorts"] = [15008, 4143]
        mqtt, _, admin, metrics, mesh = chart.one(nodes_of(values)[0],
                                                  "NetworkPolicy")["spec"]["ingress"]
        self.assertEqual(mesh["ports"], [{"protocol": "TCP", "port": at} for at in (15008, 4143)])
        self.assertCountEqual(mesh["from"], mqtt["from"] + admin["from"] + metrics["from"])


class Single(chart.ChartCase):
    def test_one_node_has_no_budget_that_would_block_a_drain(self):
        kinds = {each["kind"] for each in nodes_of({"replicas": 1})[0]}
        self.assertNotIn("PodDisruptionBudget", kinds)

    def test_certificates_reach_the_configuration_and_the_pod(self):
        objects, _, _, pod = nodes_of(values_of("cert-manager"))
        config = chart.server_config(objects)
        self.assertEqual(config["cluster"]["tls"]["ca"], "/etc/quorate/links/ca.crt")
        self.assertNotIn("allow_plaintext", config["cluster"])
        secrets = {source["secret"]["name"] for volume in pod["volumes"]
                   for source in volume.get("projected", {}).get("sources", ())
                   if "secret" in source}
        self.assertEqual(secrets, {"administrators", "quorate-tls", "quorate-links"})
        links = chart.one(objects, "Certificate", "-links")["spec"]
        self.assertIn("quorate:///name/quorate-15", links["uris"])

    def test_the_ca_of_the_jwks_is_mounted_where_the_configuration_names_it(self):
        objects, _, _, pod = nodes_of(values_of("jwt"))
        self.assertEqual(chart.server_config(objects)["auth"]["jwt"], {
            "keys": "https://localhost/certs", "ca": "/etc/quorate/jwt/ca.crt", "issuer": "",
            "audience": "mqtt", "username_claim": "sub", "client_id_claim": "device",
            "groups_claim": "realm_access.roles", "access_claim": ""})
        volume = next(each for each in pod["volumes"] if each["name"] == "config")
        self.assertIn(
            {"secret": {"name": "company-ca", "items": [{"key": "ca.crt", "path": "jwt/ca.crt"}]}},
            volume["projected"]["sources"])
        self.refused({"auth": {"jwt": {"caSecret": "company-ca"}}}, "auth.jwt.keys")

    def test_options_of_tokens_in_config_join_those_of_the_values(self):
        more = {"split_groups": True, "required_claims": ["hd=a"], "bearer_file": "/sa/token"}
        objects = nodes_of({**values_of("jwt"), "config": {"auth": {"jwt": more}}})[0]
        jwt = chart.server_config(objects)["auth"]["jwt"]
        self.assertEqual(jwt, {**jwt, **more, "audience": "mqtt"})

    def test_the_values_of_single_sign_on_reach_the_configuration(self):
        config = chart.server_config(nodes_of(values_of("sso"))[0])
        self.assertEqual(config["admin"]["jwt"], {
            "keys": "https://localhost/certs", "ca": "/etc/quorate/jwt/admin/ca.crt", "issuer": "",
            "audience": "quorate-admin", "username_claim": "sub", "groups_claim": "groups",
            "roles": ["admin=platform", "read=support", "read=ou=ops, dc=example"]})
        self.assertLess({"rest", "jwt_header"}, set(config["console"]))
        self.assertEqual(config["auth"]["stored_groups_allow"], ["certificate"])
        self.assertIn("{'name': 'sso-keys', 'items': [{'key': 'keys', 'path': 'jwt/admin/keys'}]}",
                      str(nodes_of(values_of("sso-secret"))[3]["volumes"]))

    def test_without_keys_the_configuration_has_no_jwt_section(self):
        for jwt in ({}, None):  # None: reused values of a chart without this section
            objects = nodes_of({"auth": {"usersSecret": "u", "jwt": jwt}})[0]
            self.assertNotIn("jwt", chart.server_config(objects)["auth"])

    def test_connectors_reach_the_configuration_unchanged_and_their_secret_is_mounted(self):
        values = values_of("connectors")
        objects, _, _, pod = nodes_of(values)
        self.assertEqual(chart.server_config(objects)["connectors"], values["connectors"])
        self.assertIn("messages: 2000000\n", chart.server_files(objects)["quorate.yaml"])
        folder = os.path.dirname(values["connectors"]["history"]["postgres"]["dsn_file"])
        mount = next(each for each in pod["containers"][0]["volumeMounts"]
                     if each["mountPath"] == folder)
        volume = next(each for each in pod["volumes"] if each["name"] == mount["name"])
        self.assertEqual(volume["secret"], {"secretName": "history-db", "defaultMode": 0o440})

    def test_gateways_get_their_certificates_and_may_reach_their_devices(self):
        values = values_of("gateways")
        objects, _, _, pod = nodes_of(values)
        self.assertEqual(chart.server_config(objects)["connectors"], values["connectors"])
        self.assertIn("instance: 4194302\n", chart.server_files(objects)["quorate.yaml"])
        files = values["connectors"]["press"]["opcua"]["security"].values()
        self.assertLessEqual(set(map(os.path.dirname, files)),
                             {each["mountPath"] for each in pod["containers"][0]["volumeMounts"]})
        self.assertEqual(chart.one(objects, "NetworkPolicy")["spec"]["policyTypes"], ["Ingress"])

    def test_without_connectors_the_configuration_has_no_such_key(self):
        # None: reused values of a chart without them, and --set connectors.a=null.
        for connectors in ({}, None, {"a": None}):
            objects = nodes_of({"connectors": connectors, "connectorSecrets": None})[0]
            self.assertNotIn("connectors", chart.server_config(objects))

    def test_threads_follow_the_processors_the_container_has(self):
        for cpu, threads in ((None, 2), ("500m", 2), ("2500m", 3), (4, 4), ("96", 64)):
            resources = {"requests": {"cpu": cpu} if cpu else {"cpu": "1"}, "limits": {}}
            config = chart.server_config(nodes_of({"resources": resources})[0])
            self.assertEqual((config["node"]["loops"], config["node"]["workers"]),
                             (threads, (threads + 1) // 2), cpu)
        config = chart.server_config(nodes_of({"config": {"node": {"loops": 7}}})[0])
        self.assertEqual((config["node"]["loops"], config["node"]["workers"]), (7, 1))


class Ways(chart.ChartCase):
    def test_routes_lead_to_their_listeners_and_the_service_of_a_pod_to_that_alone(self):
        objects = chart.render(values_of("gateway"))
        for kind, port in (("TCPRoute", 1883), ("TLSRoute", 8883)):
            self.assertEqual(chart.one(objects, kind)["spec"]["rules"],
                             [{"backendRefs": [{"name": "quorate", "port": port}]}])
        for name, pod in (("quorate", None), ("quorate-2", "quorate-2")):
            service = chart.one(objects, "Service", name)["spec"]
            self.assertEqual(service["selector"].get("statefulset.kubernetes.io/pod-name"), pod)
            self.assertEqual(service["trafficDistribution"], "PreferClose")


class Udp(chart.ChartCase):
    def test_udp_listeners_have_a_service_with_affinity_that_keeps_addresses(self):
        objects = chart.render(values_of("edge"))
        tcp, udp = (chart.one(objects, "Service", name) for name in ("quorate", "quorate-udp"))
        ports = {"mqttsn": 1884, "mqttsns": 8884, "quic": 14567}
        self.assertEqual(udp["spec"]["ports"],
                         [{"name": name, "port": port, "targetPort": name, "protocol": "UDP"}
                          for name, port in ports.items()])
        self.assertEqual([each["name"] for each in tcp["spec"]["ports"]], ["mqtt"])
        self.assertEqual([(each["spec"].get("sessionAffinity"),
                           each["spec"]["externalTrafficPolicy"],
                           each["metadata"]["annotations"]["example.org/pool"])
                          for each in (tcp, udp)],
                         [(None, "Cluster", "tcp"), ("ClientIP", "Local", "udp")])
        self.assertEqual(chart.one(objects, "Service", "-udp-1")["spec"]["selector"][POD_NAME],
                         "quorate-1")
        opened = chart.one(objects, "NetworkPolicy")["spec"]["ingress"][0]["ports"]
        container = pod_of(chart.one(objects, "StatefulSet"))[1]["containers"][0]
        for name, port in ports.items():
            self.assertIn({"protocol": "UDP", "port": name}, opened)
            self.assertIn({"name": name, "containerPort": port, "protocol": "UDP"},
                          container["ports"])

    def test_their_values_reach_the_server(self):
        config = chart.server_config(chart.render(values_of("edge")))
        _, plain, dtls, quic = config["listeners"]
        self.assertEqual(plain["allow_from"], ["192.0.2.0/24", "2001:db8::/32"])
        self.assertEqual(plain["mqttsn"]["predefined"], {"1": "sensors/raw"})
        self.assertEqual((plain["auth"], config["auth"]["allow_anonymous"]),
                         ({"allow_anonymous": True}, False))
        self.assertEqual(set(dtls["tls"]), {"cert", "key", "psk_file"})
        self.assertEqual(quic["quic"], {"retry": "always", "migration": False})
        self.assertEqual(config["sparkplug"], {"aware": True, "replace_death_time": True})

    def test_a_release_without_tcp_listeners_has_no_service_for_them(self):
        objects = chart.render(values_of("udp-only"))
        self.assertNotIn(("Service", "quorate"),
                         [(each["kind"], each["metadata"]["name"]) for each in objects])
        self.assertNotIn("sessionAffinity", chart.one(objects, "Service", "-udp")["spec"])

    def test_values_of_an_earlier_chart_get_the_defaults(self):
        objects = nodes_of({"listeners": {"quic": {"enabled": True, "port": None}},
                            "service": {"udp": None}, "tls": {"secretName": "t"}})[0]
        service = chart.one(objects, "Service", "-udp")["spec"]
        self.assertEqual((service["ports"][0]["port"], service["sessionAffinity"]),
                         (14567, "ClientIP"))


class Seeds(chart.ChartCase):
    def seeds(self, values):
        objects = nodes_of(values)[0]
        pods = {each["metadata"]["name"]: each["spec"]["selector"][POD_NAME] for each in objects
                if each["metadata"]["labels"].get("app.kubernetes.io/component") == "seed"}
        return chart.server_files(objects)["seeds"].split(), pods

    def test_each_founder_has_a_service_that_is_its_seed(self):
        for replicas, founders in ((1, 1), (3, 3), (5, 3)):
            self.assertEqual(self.seeds({"replicas": replicas}), (
                [f"quorate-seed-{n}.mqtt.svc:7400" for n in range(founders)],
                {f"quorate-seed-{n}": f"quorate-{n}" for n in range(founders)}))

    def test_without_those_services_the_seeds_are_the_names_of_the_pods(self):
        self.assertEqual(self.seeds({"cluster": {"seedServices": False}}),
                         ([f"quorate-{n}.quorate-nodes.mqtt.svc:7400" for n in range(3)], {}))


class Hooks(chart.ChartCase):
    def hooks(self, values):
        return {each["metadata"]["name"]: each["metadata"]["annotations"]["helm.sh/hook"]
                for each in chart.render({"admin": {"secretName": "a"}, **values},
                                         source=chart.under_helm())
                if "helm.sh/hook" in each["metadata"].get("annotations", {})}

    def test_every_revision_has_a_job_for_a_rollback_to_it_and_no_password_in_its_manifest(self):
        self.assertEqual(self.hooks({}), {"quorate-revert": "pre-rollback",
                                          "quorate-users": "pre-install,pre-upgrade",
                                          "quorate-validate": "pre-install,pre-upgrade",
                                          "quorate-check": "test"})

    def test_the_jobs_can_be_turned_off(self):
        values = {"scaleIn": {"job": "never"}, "jobs": {"validate": False}}
        self.assertEqual(set(self.hooks(values)), {"quorate-users", "quorate-check"})

    def test_a_release_without_the_plain_listener_is_tested_too(self):
        self.assertIn("quorate-check", self.hooks({
            "listeners": {"mqtt": {"enabled": False}, "ws": {"enabled": True}}}))


class Platforms(chart.ChartCase):
    def test_ports_images_and_certificates(self):
        values = values_of("platform")
        objects, nodes, _, pod = nodes_of(values)
        ports = chart.one(objects, "Service", "quorate")["spec"]["ports"]
        self.assertEqual([(each["port"], each.get("nodePort"), each["appProtocol"])
                          for each in ports],
                         [(1883, None, "tcp"), (8883, 30883, "tls"), (443, None, "https")])
        self.assertNotIn("nodePort", str(chart.one(objects, "Service", "quorate-0")))
        self.assertEqual(chart.one(objects, "TCPRoute")["spec"]["rules"][0]["backendRefs"],
                         [{"name": "quorate", "port": 443}])
        self.assertEqual(pod["containers"][0]["image"], "quorate@" + values["image"]["digest"])
        self.assertEqual(pod["affinity"], values["affinity"])
        self.assertEqual(nodes["spec"]["volumeClaimTemplates"][0]["kind"], "PersistentVolumeClaim")
        config = chart.server_config(objects)
        self.assertEqual([each["tls"]["verify_client"] for each in config["listeners"][1:]],
                         ["require", "optional"])
        self.assertEqual(config["auth"]["hook"], values["config"]["auth"]["hook"])

    def test_every_pod_that_runs_once_gets_the_labels_and_only_the_node_affinity(self):
        objects = chart.render(values_of("platform"), source=chart.under_helm())
        pods = [pod_of(each) for each in objects if each["kind"] in ("Job", "CronJob", "Pod")]
        self.assertEqual([(labels["mesh"], list(spec["affinity"])) for labels, spec in pods],
                         [("off", ["nodeAffinity"])] * 4)

    def test_as_a_subchart_with_an_alias_and_an_option_of_a_later_server(self):
        with tempfile.TemporaryDirectory() as parent:
            shutil.copytree(chart.CHART, Path(parent, "charts", "quorate"))
            Path(parent, "Chart.yaml").write_text(json.dumps({
                "apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [
                    {"name": "quorate", "version": ">=0.0.0-0", "alias": "myBroker"}]}), "utf-8")
            own = {"enabled": True, "config": {"later": {"a": {"b": [1]}}}}
            objects = chart.render({"global": {"a": 1}, "myBroker": own}, "site", source=parent)
        self.assertEqual(chart.one(objects, "StatefulSet")["metadata"]["name"], "site-mybroker")
        self.assertEqual(chart.server_config(objects)["later"], own["config"]["later"])

    def test_without_a_cluster_a_job_that_may_only_create_secrets_replaces_them(self):
        objects = chart.render()
        self.assertFalse({"Secret", "Pod"} & {each["kind"] for each in objects})
        self.assertEqual(chart.one(objects, "Role")["rules"],
                         [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["create"]}])
        self.assertNotIn("Role", [each["kind"] for each in
                                  nodes_of({"cluster": {"tls": {"secretName": "l"}}})[0]])


class Changes(chart.ChartCase):
    """What makes an upgrade restart the pods."""

    def pod_changes(self, values):
        return nodes_of()[1]["spec"]["template"] != nodes_of(values)[1]["spec"]["template"]

    def test_more_or_fewer_nodes_restart_nobody(self):
        for replicas in (1, 4, 5):
            self.assertFalse(self.pod_changes({"replicas": replicas}))

    def test_options_that_a_running_server_takes_up_restart_nobody(self):
        self.assertFalse(self.pod_changes({"config": {"log": {"level": "debug"}},
                                           "configFiles": {"bans": "user a"}}))
        self.assertFalse(self.pod_changes({"config": {"limits": {"publish_rate": "10/s"}}}))
        self.assertFalse(self.pod_changes({"auth": {"usersSecret": "u", "acl": "user a"}}))
        self.assertFalse(self.pod_changes({"connectors": values_of("connectors")["connectors"]}))

    def test_other_options_restart_the_pods(self):
        self.assertTrue(self.pod_changes({"config": {"mqtt": {"max_qos": 1}}}))

    def test_two_renderings_are_the_same(self):
        self.assertEqual(chart.render(), chart.render())


if __name__ == "__main__":
    unittest.main()
