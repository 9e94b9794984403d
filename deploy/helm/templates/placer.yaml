{{- /* The placer's port, and a second kube-scheduler that uses it. services.yaml has the placer's own workload. */ -}}
{{- include "finality.complete" . }}
{{- if (.Values.placer).enabled }}
{{- $name := printf "%s-placer" .Release.Name }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $placer := include "finality.labels" (dict "root" . "name" (include "finality.host" (dict "root" . "name" "placer"))) }}
{{- if not .Values.placer.tlsSecret }}
{{- $files := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if not (and (get $files "ca.crt") (get $files "tls.crt") (get $files "tls.key")) }}
{{- $ca := genCA "finality-placer-ca" 3650 }}
{{- $signed := genSignedCert "finality-placer" (list "127.0.0.1") (list $host) 3650 $ca }}
{{- $files = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $signed.Cert) "tls.key" (b64enc $signed.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
type: kubernetes.io/tls
data: {{- toYaml $files | nindent 2 }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  publishNotReadyAddresses: true # A placer that is not ready says why, and may still serve its other clusters.
  selector: {{- $placer | nindent 4 }}
  ports: [{name: https, port: 8092, targetPort: 8092}]
{{- if .Values.networkPolicy.enabled }}
{{- $release := dict "matchLabels" (dict "app.kubernetes.io/name" "finality" "app.kubernetes.io/instance" .Release.Name) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-port
spec:
  podSelector: {{ toJson $release }}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {{ toJson $release }}}], ports: [{port: 8092}]}]
  egress: [{to: [{podSelector: {{ toJson $release }}}], ports: [{port: 8092}]}]
{{- end }}
{{- with .Values.placer.scheduler }}
{{- if .image }}
{{- $own := printf "%s-scheduler" $.Release.Name }}
{{- $labels := include "finality.labels" (dict "root" $ "name" "scheduler") }}
{{- $tls := dict "caFile" "/etc/placer/ca.crt" "certFile" "/etc/placer/tls.crt" "keyFile" "/etc/placer/tls.key" }}
{{- $extender := dict "urlPrefix" (printf "https://%s:8092/extender%s" $host (empty .cluster | ternary "" (printf "/%s" .cluster))) "enableHTTPS" true "tlsConfig" $tls }}
{{- $extender = merge $extender (dict "filterVerb" "filter" "prioritizeVerb" "prioritize" "bindVerb" "bind" "weight" 10 "nodeCacheCapable" true "httpTimeout" "5s") }}
{{- $_ := set $extender "ignorable" (dig "ignorable" true .) }}
{{- $account := (include "finality.account" (dict "root" $ "name" "scheduler" "account" true) | fromJson).name }}
{{- $profile := dict "schedulerName" (.name | default "finality") }}
{{- /* Preemption does not ask the filter, so it would evict Pods for one that the placer then refuses. Advice refuses none. */}}
{{- if not $.Values.placer.settings.advise }}
{{- $_ := set $profile "plugins" (dict "postFilter" (dict "disabled" (list (dict "name" "DefaultPreemption")))) }}
{{- end }}
{{- $config := dict "apiVersion" "kubescheduler.config.k8s.io/v1" "kind" "KubeSchedulerConfiguration" "percentageOfNodesToScore" 100 }}
{{- $config = merge $config (dict "leaderElection" (dict "leaderElect" false) "profiles" (list $profile) "extenders" (list $extender)) }}
{{- range $role := list "kube-scheduler" "volume-scheduler" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "finality.wideName" (dict "root" $ "name" $role) }}
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:{{ $role }}"}
subjects: [{kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ $.Release.Namespace | quote }}}]
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $own }}
data:
  scheduler.yaml: {{ toYaml $config | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $own }}
  labels: {{- $labels | nindent 4 }}
  {{- include "finality.afterCheck" $ }}
spec:
  replicas: 1
  strategy: {type: Recreate} # It has no leader election, so two must never run at once.
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations:
        checksum/config: {{ toYaml $config | sha256sum | quote }}
        {{- include "finality.safeToEvict" . | nindent 8 }}
    spec:
      serviceAccountName: {{ quote $account }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets: {{ toJson $.Values.image.pullSecrets }}
      nodeSelector: {{ toJson $.Values.nodeSelector }}
      tolerations: {{ toJson $.Values.tolerations }}
      securityContext: {{- include "finality.podSecurity" $ | nindent 8 }}
      containers:
        - name: scheduler
          image: {{ quote .image }}
          command: [kube-scheduler]
          env: [{name: TMPDIR, value: /var/tmp}] # Python finds this folder automatically, but Go does not.
          args:
            - --config=/etc/scheduler/scheduler.yaml
            - --authentication-skip-lookup=true
            - --pod-max-in-unschedulable-pods-duration=1s # Otherwise a Pod that the placer rejected waits five minutes.
          livenessProbe: {httpGet: {path: /healthz, port: 10259, scheme: HTTPS}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 12}
          {{- if semverCompare ">=1.31.0-0" $.Capabilities.KubeVersion.Version }}
          readinessProbe: {httpGet: {path: /readyz, port: 10259, scheme: HTTPS}, periodSeconds: 5, timeoutSeconds: 5}
          {{- end }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {{ include "finality.withEphemeralStorage" (dict "resources" .resources "size" "128Mi") }}
          volumeMounts:
            - {name: scheduler, mountPath: /etc/scheduler, readOnly: true}
            - {name: placer, mountPath: /etc/placer, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
      volumes:
        - {name: scratch, emptyDir: {}}
        - {name: scheduler, configMap: {name: {{ $own }}}}
        - {name: placer, secret: {secretName: {{ $.Values.placer.tlsSecret | default $name }}, defaultMode: 0440}}
{{- end }}
{{- end }}
{{- end }}
