{{- include "finality.complete" . }}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: finality, app.kubernetes.io/instance: {{ .Release.Name }}}}
  policyTypes: [Ingress, Egress]
  ingress: [{ports: [{port: 9464}{{ if or .Values.api.enabled .Values.serve.enabled }}, {port: 8080}{{ end }}{{ if .Values.validator.grpc }}, {port: 8090}{{ end }}{{ if .Values.scaler.enabled }}, {port: 8091}{{ end }}]}]
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - ports:
      {{- range (include "finality.egress" . | fromJson).ports }}
        {{- if kindIs "string" . }}
        - {port: {{ splitList "-" . | first }}, endPort: {{ splitList "-" . | last }}}
        {{- else }}
        - port: {{ int . }}
        {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  {{- with .Values.serviceMonitor.labels }}
  labels: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  jobLabel: app.kubernetes.io/name
  selector: {matchLabels: {app.kubernetes.io/name: finality, app.kubernetes.io/instance: {{ .Release.Name }}}}
  endpoints: [{port: http, honorLabels: true}] # The metrics have their own label `service`.
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  {{- with .Values.prometheusRule.labels }}
  labels: {{- toYaml . | nindent 4 }}
  {{- end }}
spec: {{- .Files.Get "files/alerts.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- with .Values.ingress }}
{{- if .enabled }}
{{- if not (or $.Values.api.enabled $.Values.serve.enabled) }}{{ fail "ingress.enabled needs api.enabled or serve.enabled" }}{{ end }}
{{- if not (or .tlsSecret .withoutTls) }}
{{- fail "an Ingress without TLS would expose the API tokens; set ingress.tlsSecret, or ingress.withoutTls=true if TLS ends elsewhere" }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $.Release.Name }}
  {{- with merge dict (.annotations | default dict) ((include "finality.afterCheck" $ | fromYaml).annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if .tlsSecret }}
  tls: [{hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecret }}}]
  {{- end }}
  rules:
    - host: {{ required "ingress.host must name the dashboard's host" .host | quote }}
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: {{ $.Release.Name }}-api, port: {name: api}}}}]
{{- end }}
{{- end }}
{{- range .Values.scaler.scaledObjects }}
{{- if not $.Values.scaler.enabled }}{{ fail "scaler.scaledObjects needs scaler.enabled" }}{{ end }}
{{- if and .service (or $.Values.serve.enabled (ternary (and $.Values.standby (not $.Values.failover.enabled)) (not $.Values.executor.enabled) (eq .service "ingest"))) }}
{{- fail (printf "scaler.scaledObjects: this release has no Deployment for %s" .service) }}
{{- end }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $.Release.Name }}-{{ .fleet | lower | replace "_" "-" }}
  namespace: {{ .namespace | default $.Release.Namespace | quote }}
  {{- include "finality.afterCheck" $ }}
spec:
  scaleTargetRef: {name: {{ .deployment | default (printf "%s-%s" $.Release.Name .service) | quote }}}
  pollingInterval: 5
  minReplicaCount: {{ dig "minReplicas" 1 . | int }}
  maxReplicaCount: {{ int .maxReplicas }}
  triggers:
    - type: external-push
      metadata: {scalerAddress: "{{ $.Release.Name }}-scaler.{{ $.Release.Namespace }}.svc:8091", fleet: {{ quote .fleet }}}
{{- end }}
