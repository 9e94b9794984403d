{{- define "finality.labels" -}}
app.kubernetes.io/name: finality
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .name }}
{{- end }}

{{- define "finality.secret" -}}
{{ .Values.existingSecret | default (printf "%s-config" .Release.Name) }}
{{- end }}

{{- /*
With checkBuild, Argo CD applies the configuration and the topics in wave 0, and runs the check in wave 1. These
annotations put a resource into wave 2. Every workload needs them, and so does anything that is unhealthy without one.
*/ -}}
{{- define "finality.afterCheck" -}}
{{- if .Values.checkBuild.enabled }}
  annotations: {argocd.argoproj.io/sync-wave: "2"}
{{- end }}
{{- end }}

{{- /* Topics and rights, as `finality setup plan --json` prints them. */ -}}
{{- define "finality.plan" -}}
{{ .Values.strimzi.plan | default (.Files.Get "files/plan.json") }}
{{- end }}

{{- /* The namespace of the plan's names: what stands before ".control". */ -}}
{{- define "finality.namespace" -}}
{{- range (include "finality.plan" . | fromJson).topics }}
{{- if hasSuffix ".control" .name }}{{ trimSuffix ".control" .name }}{{ end }}
{{- end }}
{{- end }}

{{- define "finality.podSecurity" -}}
runAsNonRoot: true
{{- if not .Values.runAsPlatformUser }}
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
{{- end }}
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- /*
The pod of one service.
  root     the chart
  name     of the component
  user     as whom it logs in to a Kafka of Strimzi
  args     of the image
  own      its part of the values
  probes   whether it serves its pages
  claim    keeps what it writes, where it writes files
  scratch  whether it uses the job index, which is in the temporary folder that every pod has
  actions  whether it sees the files of actions
  archive  the values of the archive, if it writes one
  collector  the values of the collector, if it runs inside serve
  account  whether it talks to the API server, and so gets the token of its service account
  webhook  whether it serves the admission webhook, which reloads its certificate and so needs no checksum
*/ -}}
{{- define "finality.pod" -}}
{{- $values := .root.Values -}}
{{- $storage := include "finality.storage" . | fromJson -}}
{{- $placer := and $values.placer.enabled (has .name (list "api" "placer" "serve")) -}}
{{- $certificates := and $values.strimzi.enabled $values.strimzi.users .user -}}
{{- $secrets := list (.own.existingSecret | default $values.existingSecret) .own.secrets (.archive).secrets (.collector).secrets -}}
{{- if and .scratch $values.index.url $values.index.passwordSecret -}}
{{- $secrets = append $secrets $values.index.passwordSecret -}}
{{- end -}}
{{- if $certificates -}}
{{- $secrets = concat $secrets (list (printf "%s-cluster-ca-cert" $values.strimzi.cluster) (printf "%s-%s" (include "finality.namespace" .root) .user)) -}}
{{- end -}}
metadata:
  labels: {{- include "finality.labels" . | nindent 4 }}
  {{- $restarts := ne (toString $values.restartOnChange) "false" }}
  {{- /* A Job's pod keeps its node until it ends. */}}
  {{- $isMovable := and .probes (not $storage.isClaim) }}
  {{- if or $restarts $isMovable }}
  annotations:
  {{- end }}
  {{- if $isMovable }}
    {{- include "finality.safeToEvict" . | nindent 4 }}
  {{- end }}
  {{- if $restarts }}
    checksum/config: {{ include "finality.config" .root | sha256sum }}
    {{- if .actions }}
    checksum/actions: {{ toJson $values.executor.actions | sha256sum }}
    {{- end }}
    {{- if and .probes (compact $secrets) }}
    {{- $contents := list }}
    {{- range compact $secrets }}{{ $contents = append $contents (lookup "v1" "Secret" $.root.Release.Namespace .).data }}{{ end }}
    checksum/secrets: {{ toJson $contents | sha256sum }}
    {{- end }}
  {{- end }}
spec:
  {{- with (include "finality.account" . | fromJson).name }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  automountServiceAccountToken: {{ not (empty .account) }}
  enableServiceLinks: false
  terminationGracePeriodSeconds: 30
  {{- with $values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext: {{- include "finality.podSecurity" .root | nindent 4 }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: {{ .own.spread | default "ScheduleAnyway" }}
      labelSelector: &same
        matchLabels: {{- include "finality.labels" . | nindent 10 }}
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: *same
  {{- if not .probes }}
  restartPolicy: OnFailure
  {{- end }}
  containers:
    - name: {{ .name }}
      image: "{{ $values.image.repository }}:{{ $values.image.tag }}"
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args: {{- toJson .args | nindent 8 }}
      {{- with compact (list .own.secrets (.archive).secrets (.collector).secrets) }}
      envFrom:
        {{- range . }}
        - secretRef: {name: {{ . }}}
        {{- end }}
      {{- end }}
      {{- $env := list }}
      {{- if hasPrefix "voter" .name }}
      {{- $field := dict "fieldPath" "metadata.labels['apps.kubernetes.io/pod-index']" }}
      {{- $env = append $env (dict "name" "INDEX" "valueFrom" (dict "fieldRef" $field)) }}
      {{- else if has .name (list "api" "validator" "serve") }}
      {{- /* It becomes ready before the first token exists, and rejects all callers until then. Older images ignore this. */}}
      {{- $env = append $env (dict "name" "FINALITY_START_LOCKED" "value" "true") }}
      {{- end }}
      {{- if or (hasPrefix "voter" .name) (eq .name "serve") }}
      {{- $env = append $env (dict "name" "FINALITY_STATE_DIR" "value" "/var/tmp/state") }}
      {{- end }}
      {{- if and $values.postponeFoldSwitch (has (first .args) (list "run" "serve")) }}
      {{- $env = append $env (dict "name" "FINALITY_POSTPONE_FOLD_SWITCH" "value" "true") }}
      {{- end }}
      {{- if and $values.failover.enabled (eq (first .args) "run") }}
      {{- $env = append $env (dict "name" "FINALITY_FOLLOW_ROLE" "value" "true") }}
      {{- end }}
      {{- if and .scratch $values.index.url $values.index.passwordSecret }}
      {{- $key := dict "name" $values.index.passwordSecret "key" $values.index.passwordKey }}
      {{- $env = append $env (dict "name" "PGPASSWORD" "valueFrom" (dict "secretKeyRef" $key)) }}
      {{- end }}
      {{- with $env }}
      env: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .probes }}
      ports: [{name: http, containerPort: 9464}{{ if .webhook }}, {name: webhook, containerPort: 9443}{{ end }}]
      startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 120}
      livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
      {{- if eq .name "api" }}
      # It gets requests once its job index has caught up. It then stays in the Service while Kafka is away, for up to a day.
      readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 17280}
      {{- else if eq .name "serve" }}
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 5} # it answers while Kafka is away, when /readyz says no
      {{- else if and (eq .name "validator") $values.validator.grpc }}
      readinessProbe: {tcpSocket: {port: 8090}, periodSeconds: 5} # likewise
      {{- else if eq .name "scaler" }}
      readinessProbe: {tcpSocket: {port: 8091}, periodSeconds: 5} # and fleets keep their sizes
      {{- else }}
      readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
      {{- end }}
      {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      {{- if $storage.isClaim }}
      resources: {{ toJson (.own.resources | default dict) }}
      {{- else }}
      resources: {{ include "finality.withEphemeralStorage" (dict "resources" .own.resources "size" $storage.size) }}
      {{- end }}
      volumeMounts:
        - name: config
          mountPath: /etc/finality
          readOnly: true
          {{- if .own.ownFiles }}
          subPathExpr: r$(INDEX)
          {{- end }}
        {{- if $certificates }}
        - {name: kafka, mountPath: /etc/kafka, readOnly: true}
        {{- end }}
        {{- if .claim }}
        - {name: reports, mountPath: /reports}
        {{- end }}
        {{- if (.archive).claim }}
        - {name: archive, mountPath: /archive}
        {{- end }}
        - {name: scratch, mountPath: /var/tmp}
        {{- if .actions }}
        - {name: actions, mountPath: /etc/actions, readOnly: true}
        {{- end }}
        {{- if $placer }}
        - {name: placer, mountPath: /etc/placer, readOnly: true}
        {{- end }}
        {{- if .webhook }}
        - {name: webhook, mountPath: /etc/webhook, readOnly: true}
        {{- end }}
  volumes:
    {{- if $placer }}
    - {name: placer, secret: {secretName: {{ $values.placer.tlsSecret | default (printf "%s-placer" .root.Release.Name) }}, defaultMode: 0440}}
    {{- end }}
    {{- if .webhook }}
    - {name: webhook, secret: {secretName: {{ $values.kubernetes.tlsSecret | default (printf "%s-webhook" .root.Release.Name) }}, defaultMode: 0440}}
    {{- end }}
    {{- if .actions }}
    - {name: actions, configMap: {name: {{ .root.Release.Name }}-actions}}
    {{- end }}
    {{- with (.archive).claim }}
    - {name: archive, persistentVolumeClaim: {claimName: {{ . }}}}
    {{- end }}
    {{- with .claim }}
    - {name: reports, persistentVolumeClaim: {claimName: {{ . }}}}
    {{- end }}
    {{- $secret := .own.existingSecret | default (include "finality.secret" .root) }}
    {{- if and .own.ownFiles (not .own.existingSecret) }}
    {{- fail "voters.ownFiles needs voters.existingSecret: a Secret that no other service sees" }}
    {{- end }}
    - name: config
      {{- if .own.ownFiles }}
      projected:
        defaultMode: 0440
        sources:
          {{- range $index := until (int .own.replicas) }}
          - secret: {name: {{ $secret }}, items: [{key: r{{ $index }}.toml, path: r{{ $index }}/finality.toml}]}
          - secret: {name: {{ $secret }}, items: [{key: r{{ $index }}.pem, path: r{{ $index }}/signing.pem}], optional: true}
          {{- end }}
      {{- else }}
      secret: {secretName: {{ $secret }}, defaultMode: 0440}
      {{- end }}
    {{- if $certificates }}
    - name: kafka
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ $values.strimzi.cluster }}-cluster-ca-cert, items: [{key: ca.crt, path: ca.crt}]}
          - secret:
              name: {{ include "finality.namespace" .root }}-{{ .user }}
              items: [{key: user.crt, path: user.crt}, {key: user.key, path: user.key}]
    {{- end }}
    {{- if not $storage.isClaim }}
    - {name: scratch, emptyDir: {}}
    {{- end }}
{{- end }}
