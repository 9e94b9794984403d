{{- /*
One workload for each service, or one for each of its slots, which share its partitions.
  own     its part of the values
  user    whose rights it has
  kind    voters keep their names; of ingest any number runs, of the others one at a time
  scratch it uses the job index; if that is on volumes, it becomes a StatefulSet, so that each pod keeps its own
With serve.enabled, one workload replaces all others.
*/ -}}
{{- include "finality.complete" . }}
{{- $site := .Values.site }}
{{- $voter := ternary "standby" "reconciler" .Values.standby }}
{{- $services := dict
      "voter" (dict "own" .Values.voters "user" $voter "kind" "StatefulSet" "more" (list "--replica" "r$(INDEX)"))
      "projector" (dict "own" .Values.projector "user" "projector" "kind" "Deployment" "more" list) }}
{{- if .Values.api.enabled }}
{{- $more := list "--listen" "0.0.0.0:8080" }}
{{- $_ := set $services "api" (dict "own" .Values.api "user" "api" "kind" "Deployment" "more" $more "scratch" true) }}
{{- end }}
{{- if .Values.validator.enabled }}
{{- $more := ternary (list "--listen" "0.0.0.0:8090") list .Values.validator.grpc }}
{{- $_ := set $services "validator" (dict "own" .Values.validator "user" "validator" "kind" "Deployment" "more" $more "scratch" true) }}
{{- end }}
{{- if .Values.scaler.enabled }}
{{- $more := list "--listen" "0.0.0.0:8091" }}
{{- $_ := set $services "scaler" (dict "own" .Values.scaler "user" "scaler" "kind" "Deployment" "more" $more "scratch" true) }}
{{- end }}
{{- if .Values.index.url }}
{{- $_ := set $services "indexer" (dict "own" .Values.indexer "user" "indexer" "kind" "Deployment" "more" list "scratch" true) }}
{{- end }}
{{- $watches := .Values.kubernetes.enabled }}
{{- $webhook := .Values.kubernetes.webhook }}
{{- if $watches }}
{{- $_ := set $services "kubernetes" (dict "own" .Values.kubernetes "user" "kubernetes" "kind" "Deployment" "more" list "scratch" true "account" true "webhook" $webhook) }}
{{- end }}
{{- $createsJobs := and .Values.executor.enabled (not (empty .Values.executor.jobNamespaces)) }}
{{- if .Values.executor.enabled }}
{{- $_ := set $services "executor" (dict "own" .Values.executor "user" "executor" "kind" "Deployment" "more" list "actions" true "account" $createsJobs) }}
{{- end }}
{{- if .Values.placer.enabled }}
{{- $_ := set $services "placer" (dict "own" .Values.placer "user" "placer" "kind" "Deployment" "more" list "scratch" true "account" true) }}
{{- end }}
{{- $archive := dict }}
{{- if (.Values.archive).enabled }}
{{- $archive = .Values.archive }}
{{- $_ := set $services "archive" (dict "own" (omit $archive "secrets") "user" "archive" "kind" "Deployment" "more" list "archive" $archive) }}
{{- end }}
{{- $collector := dict }}
{{- if (.Values.collector).enabled }}
{{- $collector = .Values.collector }}
{{- $_ := set $services "collector" (dict "own" $collector "user" "collector" "kind" "Deployment" "more" list) }}
{{- end }}
{{- if or .Values.standby .Values.failover.enabled }}
{{- /* An image that cannot follow roles rejects the option, instead of replicating the active site to itself. */}}
{{- $more := ternary (list "--from" .Values.copyFrom) (list "--follow-role") .Values.standby }}
{{- $_ := set $services "copier" (dict "own" .Values.copier "user" "copier" "kind" "Deployment" "more" $more) }}
{{- end }}
{{- if or (not .Values.standby) .Values.failover.enabled }}
{{- $_ := set $services "ingest" (dict "own" .Values.ingest "user" "ingest" "kind" "Deployment" "more" list) }}
{{- end }}
{{- if and .Values.ingest.alsoFrom (not .Values.standby) }}
{{- $_ := set $services "ingest-from" (dict "own" .Values.ingest "user" "ingest" "kind" "Deployment" "more" (list "--from" .Values.ingest.alsoFrom)) }}
{{- end }}
{{- $serves := .Values.serve.enabled }}
{{- if $serves }}
{{- $more := list "--listen" "0.0.0.0:8080" "--partitions" (.Values.setup.partitions | toString) }}
{{- if .Values.validator.grpc }}{{ $more = concat $more (list "--grpc-listen" "0.0.0.0:8090") }}{{ end }}
{{- if .Values.scaler.enabled }}{{ $more = concat $more (list "--scaler-listen" "0.0.0.0:8091") }}{{ end }}
{{- $own := merge (dict "secrets" (ternary .Values.executor.secrets "" .Values.executor.enabled)) .Values.serve }}
{{- $services = dict "serve" (dict "own" $own "user" "serve" "kind" "StatefulSet" "more" $more "scratch" true "actions" .Values.executor.enabled "archive" $archive "collector" $collector "account" (or .Values.placer.enabled $watches $createsJobs) "webhook" $webhook) }}
{{- end }}
{{- $scaled := list }}
{{- range .Values.scaler.scaledObjects }}{{ $scaled = append $scaled .service }}{{ end }}
{{- $parts := list }}
{{- range $name, $service := $services }}
{{- if not (or $service.account (eq $name "ingest-from")) }}
{{- include "finality.serviceAccount" (dict "root" $ "name" $name) }}
{{- end }}
{{- if and $service.scratch (not $.Values.index.url) }}
{{- $_ := set $service "more" (concat $service.more (list "--index" "/var/tmp/index.sqlite")) }}
{{- if $.Values.index.hasVolumes }}{{ $_ := set $service "kind" "StatefulSet" }}{{ end }}
{{- end }}
{{- $slots := int ($service.own.slots | default 1) }}
{{- range $slot := until $slots }}
{{- $args := concat (ternary (list) (list "run") $serves) (list $service.user "--site" $site) $service.more }}
{{- $part := dict "root" $ "name" $name "args" $args "probes" true }}
{{- if gt $slots 1 }}
{{- $args = concat $args (list "--slot" (printf "%d/%d" $slot $slots)) }}
{{- $part = dict "root" $ "name" (printf "%s-%d" $name $slot) "args" $args "probes" true }}
{{- end }}
{{- $parts = append $parts (merge $part $service) }}
{{- end }}
{{- end }}
{{- range $part := $parts }}
{{- $storage := include "finality.storage" $part | fromJson }}
---
apiVersion: apps/v1
kind: {{ $part.kind }}
metadata:
  name: {{ $.Release.Name }}-{{ $part.name }}
  labels: {{- include "finality.labels" $part | nindent 4 }}
  {{- include "finality.afterCheck" $ }}
spec:
  {{- if eq $part.kind "StatefulSet" }}
  serviceName: {{ $.Release.Name }}
  podManagementPolicy: Parallel
  {{- else if not (hasKey $part.own "replicas") }}
  strategy: {type: Recreate}
  {{- end }}
  {{- $replicas := get $part.own "replicas" | default 1 }}
  {{- if not (or (has $part.name $scaled) (eq (toString $replicas) "external")) }}
  replicas: {{ $replicas }}
  {{- end }}
  selector:
    matchLabels: {{- include "finality.labels" $part | nindent 6 }}
  template: {{- include "finality.pod" $part | nindent 4 }}
  {{- if $storage.isClaim }}
  {{- include "finality.requireSameClaims" $part }}
  volumeClaimTemplates:
    - metadata: {name: scratch}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources: {requests: {storage: {{ $storage.size | quote }}}}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $.Release.Name }}-{{ $part.name }}
  {{- include "finality.afterCheck" $ }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # one that does no work keeps no node from being drained
  selector:
    matchLabels: {{- include "finality.labels" $part | nindent 6 }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {app.kubernetes.io/name: finality, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: finality, app.kubernetes.io/instance: {{ .Release.Name }}}
  ports: [{name: http, port: 9464, targetPort: http}] # By name, so that pods without metrics are not scraped.
{{- if or .Values.api.enabled $serves }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-api
spec:
  selector: {{- include "finality.labels" (dict "root" . "name" (ternary "serve" "api" $serves)) | nindent 4 }}
  ports: [{name: api, port: 80, targetPort: 8080}]
{{- end }}
{{- if .Values.validator.grpc }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-validator
spec:
  selector: {{- include "finality.labels" (dict "root" . "name" (ternary "serve" "validator" $serves)) | nindent 4 }}
  ports: [{name: grpc, port: 8090, targetPort: 8090}]
{{- end }}
{{- if .Values.scaler.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-scaler
spec:
  selector: {{- include "finality.labels" (dict "root" . "name" (ternary "serve" "scaler" $serves)) | nindent 4 }}
  ports: [{name: grpc, port: 8091, targetPort: 8091}]
{{- end }}
{{- if .Values.executor.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-actions
data: {{- toYaml .Values.executor.actions | nindent 2 }}
{{- end }}
