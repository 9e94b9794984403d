{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: finality, app.kubernetes.io/instance: {{ .Release.Name }}}}
  policyTypes: [Ingress, Egress]
  ingress: [{ports: [{port: 9464}{{ if or .Values.api.enabled .Values.serve.enabled }}, {port: 8080}{{ end }}{{ if .Values.validator.enabled }}, {port: 8090}{{ end }}{{ if .Values.scaler.enabled }}, {port: 8091}{{ end }}]}]
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - ports:
      {{- range .Values.networkPolicy.ports }}
        - port: {{ . }}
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
  endpoints: [{port: http}]
{{- end }}
