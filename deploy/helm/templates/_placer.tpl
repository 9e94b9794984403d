{{- define "finality.placerRules" -}}
- {apiGroups: [""], resources: [nodes, pods], verbs: [list, watch]}
- {apiGroups: [""], resources: [pods/binding], verbs: [create]}
{{- end }}

{{- /* The table [placement]. Helm reads every number as a float, which the number of a pool's workers must not be. */ -}}
{{- define "finality.placementTable" -}}
{{- if regexMatch `(?m)^\s*\[placement[\].]` (print .Values.config "\n" .Values.extraConfig) }}
{{- fail "the chart writes the table [placement] itself; move its settings to placer.settings" }}
{{- end }}
{{- $table := dict "enabled" true "listen" "0.0.0.0:8092" "url" (printf "https://%s-placer.%s.svc:8092" .Release.Name .Release.Namespace) }}
{{- if .Values.serve.enabled }}{{ $_ := set $table "url" "https://127.0.0.1:8092" }}{{ end }}
{{- $table = merge $table (dict "cert_file" "/etc/placer/tls.crt" "key_file" "/etc/placer/tls.key" "ca_file" "/etc/placer/ca.crt") (deepCopy .Values.placer.settings) }}
{{- range $table.pools }}{{ $_ := set . "workers" (int .workers) }}{{ end }}
{{- toToml (dict "placement" $table) }}
{{- end }}
