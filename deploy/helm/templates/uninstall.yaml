{{- /*
Removes the finalizer from all Jobs. It runs after the collector's account is gone, so the collector cannot add it again.
By then the release's configuration is gone too, so the hook brings its own. The command never connects to that site.
*/ -}}
{{- include "finality.complete" . }}
{{- if and .Values.kubernetes.enabled .Values.kubernetes.finalizer }}
{{- $name := printf "%s-release" .Release.Name }}
{{- $hook := dict "helm.sh/hook" "post-delete" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $namespaces := .Values.kubernetes.namespaces }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{- toYaml $hook | nindent 4 }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  annotations: {{- toYaml $hook | nindent 4 }}
stringData:
  finality.toml: |
    [sites.unused]
    kafka = {"bootstrap.servers" = "unused.invalid:9092"}
    [kubernetes]
    namespaces = {{ toJson $namespaces }}
{{- $rules := list (dict "apiGroups" (list "batch") "resources" (list "jobs") "verbs" (list "list" "patch")) }}
{{- include "finality.grant" (dict "root" . "name" "release" "account" "release" "namespaces" $namespaces "rules" $rules "annotations" $hook) }}
{{- $own := dict "existingSecret" $name "resources" .Values.kubernetes.resources }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations: {{- toYaml (merge (dict "helm.sh/hook-weight" "1") $hook) | nindent 4 }}
spec:
  backoffLimit: 4
  template: {{- include "finality.pod" (dict "root" . "name" "release" "own" $own "account" true "args" (list "kubernetes" "release")) | nindent 4 }}
{{- end }}
