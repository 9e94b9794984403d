{{- /*
The volume `scratch` of a pod, which is its temporary folder and holds its job index or state files. This takes the
arguments of finality.pod, and gives {"isClaim", "size", "storageClass", "section"}. `section` names its values.
*/ -}}
{{- define "finality.storage" -}}
{{- $values := .root.Values }}
{{- $index := $values.index }}
{{- $voters := $values.voters }}
{{- if hasPrefix "voter" .name }}
{{- toJson (dict "isClaim" $voters.persistent "size" $voters.size "storageClass" ($voters.storageClass | default $index.storageClass) "section" "voters") }}
{{- else if and .scratch (or (eq .name "serve") (not $index.url)) }}
{{- toJson (dict "isClaim" $index.hasVolumes "size" $index.size "storageClass" $index.storageClass "section" "index") }}
{{- else }}
{{- /* The check of a build loads the voters' state into temporary files. */}}
{{- toJson (dict "size" (ternary $voters.size "1Gi" (eq .name "check-build"))) }}
{{- end }}
{{- end }}

{{- /*
A container's `resources` with a request for an emptyDir of this `size`, unless they already name ephemeral storage.
When a node's disk fills up, the kubelet first evicts the pods that exceed their request.
*/ -}}
{{- define "finality.withEphemeralStorage" -}}
{{- $resources := deepCopy (.resources | default dict) }}
{{- if not (hasKey ($resources.limits | default dict) "ephemeral-storage") }}
{{- $_ := set $resources "requests" (merge ($resources.requests | default dict) (dict "ephemeral-storage" .size)) }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{- /* Without this annotation, the cluster autoscaler never removes the node of a pod that has an emptyDir. */ -}}
{{- define "finality.safeToEvict" -}}
cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: scratch
{{- end }}

{{- /* Stops an upgrade that would add a claim to a StatefulSet. Kubernetes would reject it when half of it is applied. */ -}}
{{- define "finality.requireSameClaims" -}}
{{- $storage := include "finality.storage" . | fromJson }}
{{- $release := .root.Release }}
{{- $name := printf "%s-%s" $release.Name .name }}
{{- $installed := lookup "apps/v1" "StatefulSet" $release.Namespace $name }}
{{- if and $installed $storage.isClaim (not $installed.spec.volumeClaimTemplates) }}
{{- fail (printf "Kubernetes cannot add volumes to the StatefulSet %s; delete it with --cascade=orphan as docs/operate/UPGRADE.md describes, or set %s.persistent=false" $name $storage.section) }}
{{- end }}
{{- end }}
