{{- /*
Completes the values in place. Every template includes this first.

`helm upgrade --reuse-values` hides the defaults of a newer chart, so those of later values are repeated here.
voters.persistent is left out, so that such an upgrade changes no immutable field.
`auto` becomes true if kafka.servers is set. Earlier charts rejected that value, so an upgrade turns nothing on by itself,
even with tools that only render the chart and cannot tell an upgrade from an installation. The exception is a release
with a second site, which gets the services that a takeover needs.
*/ -}}
{{- define "finality.complete" -}}
{{- $values := .Values }}
{{- if not $values.isComplete }}
{{- $_ := set $values "isComplete" true }}
{{- range $section, $defaults := include "finality.laterDefaults" . | fromYaml }}
{{- $own := get $values $section | default dict }}
{{- range $name, $default := $defaults }}
{{- if not (hasKey $own $name) }}{{ $_ := set $own $name $default }}{{ end }}
{{- end }}
{{- $_ := set $values $section $own }}
{{- end }}
{{- $auto := not (empty $values.kafka.servers) }}
{{- $_ := set $values.validator "grpc" (eq (toString $values.validator.enabled) "true") }}
{{- if eq (toString $values.failover.enabled) "auto" }}
{{- $_ := set $values.failover "enabled" (not (empty (include "finality.hasSecondSite" .))) }}
{{- end }}
{{- if and $values.failover.enabled (eq (toString $values.validator.enabled) "auto") }}
{{- $_ := set $values.validator "enabled" true }}
{{- end }}
{{- range $own := list $values.api $values.validator $values.kubernetes }}
{{- if eq (toString $own.enabled) "auto" }}{{ $_ := set $own "enabled" $auto }}{{ end }}
{{- end }}
{{- /* Kubernetes cannot take the volume away from an existing StatefulSet, and serve is always one. */}}
{{- $_ := set $values.index "hasVolumes" (and $values.index.persistent (or $values.serve.enabled (empty $values.index.url))) }}
{{- $_ := set $values.kubernetes "webhook" (and $values.kubernetes.enabled $values.kubernetes.controller $values.kubernetes.webhook) }}
{{- end }}
{{- end }}

{{- /* Not empty if the values show that the installation has more than one site. */ -}}
{{- define "finality.hasSecondSite" -}}
{{- $values := .Values }}
{{- $own := ternary $values.config (printf "[sites.%s]" $values.site) (empty $values.kafka.servers) }}
{{- $text := ternary (print $values.extraConfig "\n" $own) "" (empty $values.existingSecret) }}
{{- $sites := list }}
{{- range regexFindAll `(?m)^[ \t]*\[?[ \t]*sites\.["']?[\w-]+` $text -1 }}{{ $sites = append $sites (regexFind `[\w-]+$` .) }}{{ end }}
{{- if or $values.standby $values.ingest.alsoFrom (gt (len (uniq $sites)) 1) }}true{{ end }}
{{- end }}

{{- define "finality.laterDefaults" -}}
failover: {enabled: auto}
kafka: {servers: ""}
redis: {url: ""}
serve:
  enabled: false
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}
checkBuild:
  enabled: false
  entries: 100000
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 2Gi}}
voters: {size: 2Gi, storageClass: ""}
index: {persistent: true, size: 2Gi, storageClass: "", url: "", passwordSecret: "", passwordKey: password}
indexer:
  replicas: 1
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}
kubernetes:
  enabled: auto
  replicas: 1
  namespaces: []
  customResources: [argoproj.io/v1alpha1/workflows, tekton.dev/v1/pipelineruns, tekton.dev/v1/taskruns]
  controller: true
  crds: true
  webhook: true
  finalizer: false
  settings: {}
  resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 1Gi}}
placer:
  enabled: false
  settings: {}
  tlsSecret: ""
  scheduler:
    image: ""
    name: finality
    cluster: ""
    ignorable: true
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 1Gi}}
executor: {jobNamespaces: []}
scaler: {scaledObjects: []}
ingress: {enabled: false, host: "", className: "", tlsSecret: "", withoutTls: false, annotations: {}}
networkPolicy: {fromConfig: true, apiServerPorts: [443, 6443]}
prometheusRule: {enabled: false, labels: {}}
{{- end }}

{{- /* The text of finality.toml. If it already has a table [index], the URL goes into that one. */ -}}
{{- define "finality.config" -}}
{{- $text := include "finality.settings" . }}
{{- if regexMatch `(?m)^\s*\[index\].*\n(\s*[^\[\s].*\n)*\s*url\s*=` $text }}
{{- fail "the chart starts the indexer only if it knows the database; remove url from [index], and set index.url instead" }}
{{- end }}
{{- $header := regexFind `(?m)^[ \t]*\[index\].*\n?` $text }}
{{- if not .Values.index.url }}
{{- $text }}
{{- else if $header }}
{{- regexReplaceAllLiteral `(?m)^[ \t]*\[index\].*\n?` $text (include "finality.indexTable" .) }}
{{- else }}
{{- printf "%s\n%s" $text (include "finality.indexTable" .) }}
{{- end }}
{{- end }}

{{- /* extraConfig comes first, so that it can hold top-level settings. */ -}}
{{- define "finality.settings" -}}
{{- $values := .Values }}
{{- with $values.extraConfig }}{{ printf "%s\n" . }}{{ end }}
{{- if or $values.kafka.servers $values.redis.url }}
{{- if not (and $values.kafka.servers $values.redis.url) }}{{ fail "set both kafka.servers and redis.url, or neither" }}{{ end }}
{{- $sample := `\[sites\.primary\]|kafka = .*"kafka:9092"\}|redis = .*"redis://redis:6379/0"\}|voters = .*` }}
{{- if or $values.existingSecret (regexReplaceAll $sample ($values.config | default "") "" | trim) }}
{{- fail "kafka.servers replaces config and existingSecret; move further settings to extraConfig, or leave kafka.servers and redis.url empty" }}
{{- end }}
{{- $voters := list }}
{{- range until (ternary 1 (int $values.voters.replicas) $values.serve.enabled) }}{{ $voters = append $voters (printf "r%d" .) }}{{ end }}
{{- printf "[sites.%s]\nvoters = %s\n" (toJson $values.site) (toJson $voters) }}
{{- printf "kafka = {\"bootstrap.servers\" = %s}\nredis = {url = %s}\n" (toJson $values.kafka.servers) (toJson $values.redis.url) }}
{{- else }}
{{- $values.config }}
{{- end }}
{{- if $values.kubernetes.enabled }}
{{- if regexMatch `(?m)^\s*\[kubernetes[\].]` (print $values.config "\n" $values.extraConfig) }}
{{- fail "the chart writes the table [kubernetes] itself; move its settings to the values below kubernetes" }}
{{- end }}
{{- printf "\n%s" (include "finality.kubernetesTable" .) }}
{{- end }}
{{- if $values.placer.enabled }}{{ printf "\n%s" (include "finality.placementTable" .) }}{{ end }}
{{- end }}

{{- define "finality.indexTable" -}}
{{ toToml (dict "index" (pick .Values.index "url")) }}
{{- end }}

{{- define "finality.kubernetesTable" -}}
{{- $own := .Values.kubernetes }}
{{- $table := merge (pick $own "enabled" "namespaces" "controller" "finalizer") (dict "resources" $own.customResources) }}
{{- $_ := set $table "lease" (.Release.Name | replace "." "-") }}
{{- $_ := set $table "lease_namespace" .Release.Namespace }}
{{- range $name, $value := $own.settings }}{{ $_ := set $table $name $value }}{{ end }}
{{- with $table.max_cordoned }}{{ $_ := set $table "max_cordoned" (int .) }}{{ end }}
{{- if $own.webhook }}
{{- $_ := set $table "webhook_listen" "0.0.0.0:9443" }}
{{- $_ := set $table "webhook_cert" "/etc/webhook/tls.crt" }}
{{- $_ := set $table "webhook_key" "/etc/webhook/tls.key" }}
{{- end }}
{{- toToml (dict "kubernetes" $table) }}
{{- end }}

{{- /* The ports that all pods may connect to, as {"ports": [...]}. A range is a string such as "8500-8599". */ -}}
{{- define "finality.egress" -}}
{{- $ports := list }}
{{- range .Values.networkPolicy.ports }}
{{- if kindIs "string" . }}
{{- $ends := splitList "-" . }}
{{- if not (and (regexMatch `^[1-9][0-9]{0,4}-[1-9][0-9]{0,4}$` .) (le (first $ends | atoi) (last $ends | atoi)) (le (last $ends | atoi) 65535)) }}
{{- fail (printf "networkPolicy.ports: %q is not a valid range; write a port without quotes, or two from 1 to 65535 with the lower first, such as \"8500-8599\"" .) }}
{{- end }}
{{- $ports = append $ports . }}
{{- else }}
{{- $ports = append $ports (int .) }}
{{- end }}
{{- end }}
{{- with .Values.index.url }}
{{- range regexReplaceAll `^[a-z]+://([^/?]*@)?|[/?].*$` . "" | splitList "," }}
{{- $ports = append $ports (regexFind `:[0-9]+$` . | trimPrefix ":" | default 5432 | int) }}
{{- end }}
{{- end }}
{{- if and .Values.networkPolicy.fromConfig (not .Values.existingSecret) }}
{{- $text := regexReplaceAll `(?m)(^|\s)#.*$` (include "finality.config" .) "" }}
{{- range regexFindAll `"bootstrap\.servers"\s*=\s*"[^"]*"` $text -1 }}
{{- range regexFindAll `:[0-9]+\s*[,"]` . -1 }}{{ $ports = append $ports (regexFind `[0-9]+` . | atoi) }}{{ end }}
{{- end }}
{{- $usual := dict "http" 80 "https" 443 "s3" 443 "smtp" 587 "smtps" 465 "redis" 6379 "rediss" 6379 "sentinel" 26379 "sentinels" 26379 }}
{{- range regexFindAll `[a-z0-9]+://[^/?"'\s]+` $text -1 }}
{{- $default := get $usual (splitList ":" . | first) }}
{{- range regexReplaceAll `^[a-z0-9]+://(.*@)?` . "" | splitList "," }}
{{- $port := regexFind `:[0-9]{1,5}$` . | trimPrefix ":" | default $default | int }}
{{- if le $port 65535 }}{{ $ports = append $ports $port }}{{ end }}
{{- end }}
{{- end }}
{{- if regexMatch `kind\s*=\s*["'](pagerduty|slack|apprise)["']` $text }}{{ $ports = append $ports 443 }}{{ end }}
{{- end }}
{{- toJson (dict "ports" (without (uniq $ports) 0)) }}
{{- end }}
