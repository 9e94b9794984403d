{{- if .Values.strimzi.enabled }}
{{- $plan := include "finality.plan" . | fromJson }}
{{- $copies := int .Values.strimzi.replicas }}
{{- $durability := dict "min.insync.replicas" (ternary "2" "1" (ge $copies 3)) }}
{{- if eq $copies 1 }}{{ $_ := set $durability "flush.messages" "1" }}{{ end }}
{{- range $plan.topics }}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: {{ .name }}
  labels: {strimzi.io/cluster: {{ $.Values.strimzi.cluster }}}
  annotations: {helm.sh/resource-policy: keep}
spec:
  partitions: {{ if or (eq (int .partitions) 1) (eq .name (printf "%s.placement" (include "finality.namespace" $))) }}{{ int .partitions }}{{ else }}{{ $.Values.setup.partitions }}{{ end }}
  replicas: {{ $copies }}
  config: {{- merge (dict) $durability .options | toYaml | nindent 4 }}
{{- end }}
{{- if .Values.strimzi.users }}
{{- $users := dict }}
{{- range $plan.rights }}
{{- $_ := set $users .principal (append (get $users .principal | default list) .) }}
{{- end }}
{{- range $principal, $rights := $users }}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: {{ trimPrefix "User:" $principal }}
  labels: {strimzi.io/cluster: {{ $.Values.strimzi.cluster }}}
  annotations: {helm.sh/resource-policy: keep}
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
    {{- range $rights }}
      - resource:
          type: {{ .resource | replace "transactional_id" "transactionalId" }}
          name: {{ .name }}
          patternType: {{ ternary "prefix" "literal" .is_prefix }}
        operations: [{{ .operation | lower | replace "_" " " | title | nospace }}]
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
