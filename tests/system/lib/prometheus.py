"""A real Prometheus on loopback."""

import json
import os
import subprocess
import urllib.parse
import urllib.request

from lib.wait import DEADLINE, wait_until


def write(folder, name, content):
    with open(os.path.join(folder, name), "w", encoding="utf-8") as out:
        json.dump(content, out)


def for_pods(folder, namespace, pods, rules):
    """It scrapes pods, with the labels that its operator would give them. `pods` maps names to
    host:port; `rules` is the specification of a PrometheusRule."""
    targets = [{"targets": [address], "labels": {"namespace": namespace, "pod": name}}
               for name, address in pods.items()]
    write(folder, "rules.json", rules)
    config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
              "rule_files": ["rules.json"],
              "scrape_configs": [{"job_name": "mqtt-quorate-nodes", "static_configs": targets}]}
    return Prometheus(folder, config, 9090)  # the network is the test's own


class Prometheus:
    """`folder` has the rule files that `config` names."""

    def __init__(self, folder, config, port):
        self.address = f"127.0.0.1:{port}"
        write(folder, "config.json", config)
        with open(os.path.join(folder, "log"), "wb") as log:
            self.process = subprocess.Popen(
                ["prometheus", "--config.file=config.json", "--storage.tsdb.path=data",
                 f"--web.listen-address={self.address}"],
                cwd=folder, stdout=log, stderr=subprocess.STDOUT)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def ask(self, path):
        """The data of an answer; None while there is none."""
        try:
            with urllib.request.urlopen(f"http://{self.address}{path}", timeout=DEADLINE) as answer:
                return json.load(answer)["data"]
        except OSError:
            return None

    def value(self, expression):
        """The only sample of an instant query; None while there is none."""
        found = self.ask("/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        return float(found["result"][0]["value"][1]) if found and found["result"] else None

    def series(self, expression):
        """The labels of each sample of an instant query."""
        found = self.ask("/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        assert found is not None, f"Prometheus refused {expression}"
        return [each["metric"] for each in found["result"]]

    def await_value(self, expression, value, timeout=60):
        wait_until(lambda: self.value(expression) == value,
                   lambda: f"{expression} is {value}: {self.value(expression)}", timeout)

    def firing(self):
        """Names of the alerts that fire."""
        answer = wait_until(lambda: self.ask("/api/v1/alerts"), "Prometheus answers", 60)
        return sorted(each["labels"]["alertname"] for each in answer["alerts"]
                      if each["state"] == "firing")
