{{- /* The node agent reads the node's cgroups and talks only to the HTTP API. It gets no service account token. */ -}}
{{- include "finality.complete" . }}
{{- $own := .Values.agent | default dict }}
{{- if $own.enabled }}
{{- $labels := include "finality.labels" (dict "root" $ "name" "agent") }}
{{- if not (or $own.url .Values.api.enabled .Values.serve.enabled) }}{{ fail "agent.enabled needs agent.url, api.enabled or serve.enabled" }}{{ end }}
{{- $url := $own.url | default (printf "http://%s-api.%s.svc" .Release.Name .Release.Namespace) }}
{{- $instance := dig "settings" "instance" "" .Values.kubernetes }}
{{- include "finality.serviceAccount" (dict "root" $ "name" "agent") }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-agent
  labels: {{- $labels | nindent 4 }}
  {{- include "finality.afterCheck" $ }}
spec:
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  updateStrategy: {rollingUpdate: {maxUnavailable: 10%}}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- with (include "finality.account" (dict "root" $ "name" "agent") | fromJson).name }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      nodeSelector: {{- merge (dict "kubernetes.io/os" "linux") ($own.nodeSelector | default dict) | toYaml | nindent 8 }}
      tolerations: {{- dig "tolerations" (list (dict "operator" "Exists")) $own | toYaml | nindent 8 }}
      # Only root may list the kubelet's log folder and write to the state folder.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: agent
          image: {{ $own.image | default (printf "%s:%s" .Values.image.repository (toString .Values.image.tag)) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - agent
            - --node=$(NODE)
            - {{ printf "--url=%s" $url | quote }}
            - --token-file=/etc/agent/token
            - --no-exec
            - {{ ternary "--ebpf" "--no-ebpf" (eq (toString $own.ebpf) "true") }}
            - --memory-reserve={{ $own.memoryReserve | default 15 | int }}
            - --cgroup-fs=/host/cgroup
            - --tracefs=/host/tracing
            - --pod-logs=/host/pods
            - --http=0.0.0.0:9464
            {{- with $instance }}
            - {{ printf "--instance=%s" . | quote }}
            {{- end }}
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          ports: [{name: http, containerPort: 9464}]
          startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 60}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]{{ if $own.ebpf }}, add: [BPF, PERFMON]{{ end }}}
          resources: {{ include "finality.withEphemeralStorage" (dict "resources" $own.resources "size" "128Mi") }}
          volumeMounts:
            - {name: token, mountPath: /etc/agent, readOnly: true}
            - {name: cgroup, mountPath: /host/cgroup, readOnly: true}
            - {name: pods, mountPath: /host/pods, readOnly: true}
            - {name: state, mountPath: /var/lib/finality-agent}
            - {name: scratch, mountPath: /var/tmp}
            {{- if $own.ebpf }}
            - {name: tracing, mountPath: /host/tracing, readOnly: true}
            {{- end }}
      volumes:
        - name: token
          secret: {secretName: {{ required "agent.tokenSecret must name a Secret whose key token is a producer token" $own.tokenSecret | quote }}}
        - {name: cgroup, hostPath: {path: /sys/fs/cgroup, type: Directory}}
        - {name: pods, hostPath: {path: /var/log/pods, type: Directory}}
        - {name: state, hostPath: {path: /var/lib/finality-agent/{{ .Release.Namespace }}.{{ .Release.Name }}, type: DirectoryOrCreate}}
        - {name: scratch, emptyDir: {}}
        {{- if $own.ebpf }}
        - {name: tracing, hostPath: {path: /sys/kernel/tracing, type: Directory}}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-agent
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # The metrics of an agent that cannot reach the API are still needed.
  selector: {{- $labels | nindent 4 }}
  ports: [{name: http, port: 9464, targetPort: http}]
{{- if .Values.networkPolicy.enabled }}
{{- /* Most network plugins check the port of the Pod behind a Service, which is 8080 for the API of any release. */}}
{{- $ports := list (dict "port" 8080) }}
{{- range splitList "," $url | compact }}
{{- $address := urlParse (trim .) }}
{{- $port := regexFind ":[0-9]+$" $address.host | trimPrefix ":" | default (ternary 443 80 (eq $address.scheme "https")) }}
{{- $ports = append $ports (dict "port" (int $port)) }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-agent
spec:
  podSelector:
    matchLabels: {{- $labels | nindent 6 }}
  policyTypes: [Egress]
  egress: [{ports: {{ toJson (uniq $ports) }}}]
{{- end }}
{{- end }}
{{- /* The guard of the component kubernetes. Advice needs the same rights, because it tries each eviction as a dry run. */}}
{{- with .Values.kubernetes }}
{{- if and .enabled (ne (dig "settings" "guard" "off" .) "off") }}
{{- $account := include "finality.host" (dict "root" $ "name" "kubernetes") }}
{{- $rules := list (dict "apiGroups" (list "") "resources" (list "nodes") "verbs" (list "get" "list" "patch")) }}
{{- include "finality.grant" (dict "root" $ "name" "guard-nodes" "account" $account "namespaces" list "rules" $rules) }}
{{- $rules = list (dict "apiGroups" (list "") "resources" (list "pods/eviction") "verbs" (list "create")) }}
{{- include "finality.grant" (dict "root" $ "name" "guard-pods" "account" $account "namespaces" .namespaces "rules" $rules) }}
{{- end }}
{{- end }}
