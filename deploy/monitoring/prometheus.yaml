# Prometheus of deploy/compose.yaml. rules.yaml and dashboards/ are made from those of the chart by
# tests/helm/generate.py, and work with any job name.
global: {scrape_interval: 5s}
rule_files: [rules.yaml]
scrape_configs:
  - job_name: quorate-nodes
    static_configs:
      - {targets: ["n1:9641", "n2:9641", "n3:9641"], labels: {namespace: quorate}}
    relabel_configs:
      - {source_labels: [__address__], regex: "(.*):.*", target_label: pod}
