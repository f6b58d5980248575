#!/usr/bin/python3
"""Bad values are refused before anything reaches the cluster, and the message names the key."""

import os
import subprocess
import unittest

import chart

# (values, what the message has to name)
BAD = (
    ({"replcas": 3}, "replcas"),
    ({"replicas": None}, "replicas"),
    ({"replicas": 0}, "replicas"),
    ({"replicas": -1}, "replicas"),
    ({"replicas": "three"}, "replicas"),
    ({"replicas": 2}, "replicas: must be 1, or at least 3"),
    ({"replicas": 3.5}, "replicas"),
    ({"replicas": 65}, "replicas"),
    ({"image": "quorate:1"}, "image"),
    ({"image": {"repository": ""}}, "image.repository"),
    ({"image": {"pullPolicy": "always"}}, "image.pullPolicy"),
    ({"image": {"tag": "a b"}}, "image.tag"),
    ({"image": {"tag": "0.5.0"}}, "image.tag: this chart needs 0.6.0 or later"),
    ({"config": {"cluster": {"feature_level": 16}}}, "feature_level: must be 0, or at least 17"),
    ({"nameOverride": "Quorate"}, "nameOverride"),
    ({"fullnameOverride": "a_b"}, "fullnameOverride"),
    ({"fullnameOverride": "x" * 46}, "fullnameOverride"),
    ({"listeners": {"amqp": {"enabled": True}}}, "amqp"),
    ({"listeners": {"mqtt": {"port": 883}}}, "listeners.mqtt.port"),
    ({"listeners": {"mqtt": {"port": 65536}}}, "listeners.mqtt.port"),
    ({"listeners": {"mqtt": {"port": "1883"}}}, "listeners.mqtt.port"),
    ({"listeners": {"mqtt": {"port": 7400}}}, "listeners.mqtt.port: 7400 is already used"),
    ({"listeners": {"mqtt": {"port": 9643}}, "console": {"enabled": True}}, "used by the console"),
    ({"console": {"hosts": ["https://console.example.org"]}}, "console.hosts"),
    ({"console": {"rest": True}}, "console.rest: has no effect without console.enabled"),
    ({"admin": {"jwt": {"roles": {"admin": ["a"]}}}}, "admin.jwt: has no effect"),
    ({"config": {"console": {"listen": "0.0.0.0:80"}}}, "listen"),
    ({"listeners": {"ws": {"enabled": True, "port": 1883}}}, "1883 is already used"),
    ({"listeners": {"ws": {"enabled": True, "path": "mqtt"}}}, "listeners.ws.path"),
    ({"listeners": {"mqtt": {"enabled": False}}}, "listeners: enable at least one"),
    ({"listeners": {"quic": {"enabled": True}}}, "listeners.quic: this listener needs a TLS"),
    ({"listeners": {"quic": {"proxyProtocol": True}}}, "proxyProtocol"),
    ({"listeners": {"mqttsn": {"allowFrom": ["plant"]}}}, "listeners.mqttsn.allowFrom"),
    ({"listeners": {"mqttsns": {"enabled": True}}}, "listeners.mqttsns.pskSecret"),
    ({"listeners": {"grpcs": {"enabled": True}}}, "listeners.grpcs: this listener needs a TLS"),
    ({"listeners": {"mqtts": {"enabled": True}}}, "listeners.mqtts: this listener needs a TLS"),
    ({"tls": {"clientCertificates": "yes"}}, "tls.clientCertificates"),
    ({"tls": {"secretName": "My_Secret"}}, "tls.secretName"),
    ({"tls": {"certManager": {"issuer": "ca", "issuerKind": "Vault"}}}, "issuerKind"),
    ({"tls": {"certManager": {"duration": "90d"}}}, "duration"),
    ({"auth": {"allowAnonymous": "maybe"}}, "auth.allowAnonymous"),
    ({"auth": {"usersSecret": "My_Users"}}, "auth.usersSecret"),
    ({"auth": {"acl": [{"allow": "all"}]}}, "auth.acl"),
    ({"config": {"auth": {"password_file": "/users"}}}, "password_file"),
    ({"networkPolicy": {"clients": [{}]}}, "networkPolicy.clients.0"),
    ({"networkPolicy": {"meshPorts": [0]}}, "networkPolicy.meshPorts.0"),
    ({"networkPolicy": {"metrics": [{"podselector": {}}]}}, "podselector"),
    ({"config": {"cluster": {"seeds": ["a:7400"]}}}, "seeds"),
    ({"config": {"listeners": []}}, "listeners"),
    ({"config": {"node": {"data_dir": "/tmp"}}}, "data_dir"),
    ({"config": {"admin": {"tls": {"ca": "/ca"}}}}, "config.admin.tls: the chart sets"),
    ({"config": {"auth": {"allow_anonymous": False}}}, "use the value auth.allowAnonymous"),
    ({"config": {"auth": {"acl": "/acl"}}, "auth": {"acl": "user a"}}, "config.auth.acl"),
    ({"config": {"node": {"drain_timeout": "1m30s"}}}, "config.node.drain_timeout"),
    ({"listeners": {"mqtt": {"config": {"url": "tcp://a:1"}}}}, "listeners.mqtt.config.url"),
    ({"configFiles": {"start.sh": ""}}, "configFiles.start.sh"),
    ({"tls": {"crlSecret": "revoked"}}, "tls.crlSecret"),
    ({"config": {"node": {"drain_timeout": "20m"}}}, "terminationGracePeriodSeconds: must be"),
    ({"connectors": [{"name": "a"}]}, "connectors"),
    ({"connectors": {"a": "postgres"}}, "connectors.a"),
    ({"connectorSecrets": ["../users"]}, "connectorSecrets.0"),
    ({"connectorSecrets": ["a", "a"]}, "connectorSecrets"),
    ({"terminationGracePeriodSeconds": 10}, "terminationGracePeriodSeconds"),
    ({"cluster": {"tls": {"certManager": {"nodes": 1}}}}, "nodes"),
    ({"updateStrategy": "Recreate"}, "updateStrategy"),
    ({"cluster": {"seedServices": "no"}}, "cluster.seedServices"),
    ({"scaleIn": {"job": True}}, "scaleIn.job"),
    ({"backup": {"schedule": "daily", "volumeClaim": "b"}}, "backup.schedule"),
    ({"backup": {"schedule": "@daily"}}, "backup.volumeClaim: required with backup.schedule"),
    ({"backup": {"keep": 0}}, "backup.keep"),
    ({"service": {"type": "ExternalName"}}, "service.type"),
    ({"service": {"loadBalancerSourceRanges": ["10.0.0.1"]}}, "loadBalancerSourceRanges"),
    ({"service": {"annotations": {"a": 1}}}, "service.annotations.a"),
    ({"routes": {"amqp": {"gateway": {"name": "g"}}}}, "amqp"),
    ({"routes": {"ws": {"gateway": {"name": "g"}}}}, "routes.ws: the listener is disabled"),
    ({"routes": {"mqtt": {"gateway": {"name": "g"}, "hostnames": ["a"]}}}, "routes.mqtt.hostnames"),
    ({"replicas": 5, "backup": {"awaitRestore": True}}, "backup.awaitRestore"),
    ({"persistence": {"size": "10GB"}}, "persistence.size"),
    ({"persistence": {"whenDeleted": "Keep"}}, "persistence.whenDeleted"),
    ({"resources": {"limits": {"memory": "1GiB"}}}, "resources.limits.memory"),
    ({"resources": {"limits": {"cpu": "2 cores"}}}, "resources.limits.cpu"),
    ({"resources": {"limit": {}}}, "limit"),
    ({"podDisruptionBudget": {"maxUnavailable": 2}},
     "podDisruptionBudget.maxUnavailable: must be at most 1 with 3 nodes"),
    ({"podDisruptionBudget": {"maxUnavailable": "50%"}}, "podDisruptionBudget.maxUnavailable"),
    ({"tolerations": [{"effect": "Never"}]}, "tolerations.0.effect"),
    ({"monitoring": {"serviceMonitor": {"interval": 30}}}, "monitoring.serviceMonitor.interval"),
    ({"monitoring": {"rules": {"runbookUrl": "runbook.md"}}}, "monitoring.rules.runbookUrl"),
)


class BadValues(chart.ChartCase):
    def test_each_is_refused_and_named(self):
        self.assertGreaterEqual(len(BAD), 40)
        for values, word in BAD:
            with self.subTest(values=values):
                self.refused(values, word)

    def test_the_previous_release_and_tags_of_another_numbering_are_accepted(self):
        for tag, level in ("0.6.0", 17), ("0.1.204", 0):
            objects = chart.render({"image": {"tag": tag},
                                    "config": {"cluster": {"feature_level": level}}})
            self.assertEqual(chart.server_config(objects)["cluster"]["feature_level"], level)


class Generated(unittest.TestCase):
    def test_schema_and_tables_are_those_of_the_servers_options_and_metrics(self):
        done = subprocess.run(["/usr/bin/python3", os.path.join(chart.HERE, "generate.py")],
                              capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, ""),
                         "run tests/helm/generate.py --write")


if __name__ == "__main__":
    unittest.main()
