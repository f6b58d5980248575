{{/* files/rules.yaml for this release: that file explains the words that are replaced. */}}
{{- define "quorate.rules" -}}
{{- $self := printf "namespace=%q,job=%q" .Release.Namespace (include "quorate.nodes" .) -}}
{{- $budget := printf "namespace=%q,poddisruptionbudget=%q" .Release.Namespace (include "quorate.name" .) -}}
{{- $text := .Files.Get "files/rules.yaml" | replace "{{ NODE }}" "{{ or $labels.pod $labels.instance }}" | replace "NODE" "CLUSTER, pod, instance" | replace "CLUSTER" "namespace, job, cluster" | replace "UP" "up{SELF}" | replace "SELF" $self | replace "BUDGET" $budget -}}
{{- $groups := fromYamlArray $text -}}
{{- range $group := $groups -}}
{{- range $rule := $group.rules -}}
{{- if $.Values.monitoring.rules.runbookUrl -}}
{{- $_ := set $rule.annotations "runbook_url" (printf "%s#%s" $.Values.monitoring.rules.runbookUrl (lower $rule.alert)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $groups -}}
{{- end -}}

{{/* A Grafana dashboard from its short form: title, and rows of panels {title, unit, about, query or
     queries by legend, kind}. SELF in a query is what the variables choose. */}}
{{- define "quorate.dashboard" -}}
{{- $source := dict "type" "prometheus" "uid" "${datasource}" -}}
{{- $self := "job=~\"$job\",namespace=~\"$namespace\",cluster=~\"$cluster\",pod=~\"$node\"" -}}
{{- $panels := list -}}
{{- $y := 0 -}}
{{- range $row := .rows -}}
{{- $panels = append $panels (dict "type" "row" "title" $row.title "id" (add 1 (len $panels)) "collapsed" false "panels" list "gridPos" (dict "h" 1 "w" 24 "x" 0 "y" $y)) -}}
{{- $y = add $y 1 -}}
{{- $width := div 24 (len $row.panels) -}}
{{- range $index, $panel := $row.panels -}}
{{- $targets := list -}}
{{- range $legend, $query := default (dict (default "{{pod}}" $panel.legend) $panel.query) $panel.queries -}}
{{- $targets = append $targets (dict "datasource" $source "expr" ($query | replace "SELF" $self) "legendFormat" $legend "refId" (substr (len $targets) (add 1 (len $targets) | int) "ABCDEFGHIJ")) -}}
{{- end -}}
{{- $defaults := dict "unit" $panel.unit "min" 0 -}}
{{- if $panel.alarm -}}
{{- $_ := set $defaults "thresholds" (dict "mode" "absolute" "steps" (list (dict "color" "green" "value" nil) (dict "color" "red" "value" $panel.alarm))) -}}
{{- end -}}
{{- $panels = append $panels (dict "type" (default "timeseries" $panel.kind) "title" $panel.title "description" $panel.about "id" (add 1 (len $panels)) "datasource" $source "targets" $targets "fieldConfig" (dict "defaults" $defaults "overrides" list) "gridPos" (dict "h" 8 "w" $width "x" (mul $index $width) "y" $y)) -}}
{{- end -}}
{{- $y = add $y 8 -}}
{{- end -}}
{{- $variables := list (dict "name" "datasource" "type" "datasource" "query" "prometheus" "label" "Data source") -}}
{{- /* The job comes first: it is the only label that every target has. A variable whose label is missing stays empty, which matches. */ -}}
{{- range $variable := list (dict "name" "job" "label" "job" "of" "quorate_ready") (dict "name" "namespace" "label" "namespace" "of" "quorate_ready{job=~\"$job\"}") (dict "name" "cluster" "label" "cluster" "of" "quorate_ready{job=~\"$job\",namespace=~\"$namespace\"}") (dict "name" "node" "label" "pod" "of" "quorate_ready{job=~\"$job\",namespace=~\"$namespace\",cluster=~\"$cluster\"}") -}}
{{- $query := printf "label_values(%s, %s)" $variable.of $variable.label -}}
{{- $several := eq $variable.name "node" -}}
{{- $variables = append $variables (dict "name" $variable.name "type" "query" "datasource" $source "query" (dict "query" $query "refId" $variable.name) "definition" $query "refresh" 2 "sort" 1 "multi" $several "includeAll" $several "current" (ternary (dict "text" "All" "value" "$__all") dict $several)) -}}
{{- end -}}
{{- dict "uid" (printf "quorate-%s" .name) "title" (printf "Quorate / %s" .title) "description" .about "tags" (list "quorate" "mqtt") "timezone" "browser" "editable" true "schemaVersion" 38 "refresh" "30s" "time" (dict "from" "now-3h" "to" "now") "templating" (dict "list" $variables) "panels" $panels | toJson -}}
{{- end -}}
