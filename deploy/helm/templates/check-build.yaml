{{- /*
Runs the new image as a learner before Helm changes anything. It reads the configuration of the installed release.
A Job that fails is kept, so that its log can be read.
*/ -}}
{{- include "finality.complete" . }}
{{- if .Values.checkBuild.enabled }}
{{- $args := list "rollouts" "check-build" "--site" .Values.site "--entries" (.Values.checkBuild.entries | int | toString) }}
{{- $pod := include "finality.pod" (dict "root" . "name" "check-build" "user" "people" "own" .Values.checkBuild "args" $args) | fromYaml }}
{{- $_ := set $pod.spec "restartPolicy" "Never" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check-build
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: "before-hook-creation,hook-succeeded"}
spec:
  backoffLimit: 0
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
