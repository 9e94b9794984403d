{{- include "finality.complete" . }}
{{- if .Values.kubernetes.webhook }}
{{- $name := printf "%s-webhook" .Release.Name }}
{{- $files := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if not (and (get $files "ca.crt") (get $files "tls.crt") (get $files "tls.key")) }}
{{- $ca := genCA "finality-webhook-ca" 3650 }}
{{- $signed := genSignedCert "finality-webhook" nil (list (printf "%s.%s.svc" $name .Release.Namespace)) 3650 $ca }}
{{- $files = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $signed.Cert) "tls.key" (b64enc $signed.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
type: kubernetes.io/tls
data: {{- toYaml $files | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  publishNotReadyAddresses: true # The webhook also answers while Kafka is away.
  selector: {{- include "finality.labels" (dict "root" . "name" (include "finality.host" (dict "root" . "name" "kubernetes"))) | nindent 4 }}
  ports: [{name: https, port: 443, targetPort: 9443}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "finality.wideName" (dict "root" . "name" "webhook") }}
webhooks:
  - name: check.finality.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore # The resource's status then reports the fault.
    timeoutSeconds: 3
    clientConfig:
      caBundle: {{ get $files "ca.crt" }}
      service: {name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}, port: 443, path: /validate}
    rules:
      - apiGroups: [finality.dev]
        apiVersions: [v1alpha1]
        resources: [statefuljobs, sources]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    {{- with .Values.kubernetes.namespaces }}
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}]
    {{- end }}
{{- end }}
