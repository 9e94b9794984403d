{{- /*
The CRDs are templates, so that an upgrade updates them and a release without the controller needs no cluster rights.
They outlive the release, because deleting a CRD deletes its resources. One that somebody else installed is left alone.
*/ -}}
{{- include "finality.complete" . }}
{{- if and .Values.kubernetes.enabled .Values.kubernetes.controller .Values.kubernetes.crds }}
{{- range $path, $_ := .Files.Glob "files/*.crd.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $found := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $crd.metadata.name }}
{{- $owner := list (dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found) (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) }}
{{- if or (not $found) (deepEqual $owner (list $.Release.Namespace $.Release.Name)) }}
{{- $_ := set $crd.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
{{- end }}
