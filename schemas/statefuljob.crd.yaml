# Made from services/finality/core/contracts/document.py; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: statefuljobs.finality.dev
spec:
  group: finality.dev
  scope: Namespaced
  names:
    kind: StatefulJob
    listKind: StatefulJobList
    plural: statefuljobs
    singular: statefuljob
  versions:
  - name: v1alpha1
    served: true
    storage: true
    additionalPrinterColumns:
    - name: Target
      type: string
      jsonPath: .spec.targetState.phase
    - name: Deadline
      type: string
      jsonPath: .spec.deadline
    - name: Settle
      type: string
      jsonPath: .spec.settle
    schema:
      openAPIV3Schema:
        type: object
        description: One terminal-state contract for all jobs that it selects.
        required:
        - spec
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: What is owed, by when, and what is done about it.
            type: object
            properties:
              selector:
                description: Which jobs. What is left out selects all; of several contracts the most specific one is taken.
                type: object
                properties:
                  source:
                    type: string
                    maxLength: 128
                    pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:/]*$
                  kind:
                    type: string
                    maxLength: 128
                    pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:/]*$
                  job:
                    description: 'Pattern for the job''s name: * matches any text, ? one character, and [a-z] a set.'
                    type: string
                    maxLength: 256
                    minLength: 1
                  labels:
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 256
                    maxProperties: 16
                    default: {}
                  series:
                    description: Pattern for the job's series, written like the one for its name. Needs fold version 3.
                    type: string
                    maxLength: 256
                    minLength: 1
                default:
                  labels: {}
              targetState:
                description: The terminal state that is owed.
                type: object
                properties:
                  phase:
                    enum:
                    - CANCELLED
                    - CONTINUED
                    - FAILED
                    - INCONCLUSIVE
                    - SKIPPED
                    - SUCCEEDED
                    default: SUCCEEDED
                    type: string
                  metrics:
                    type: object
                    additionalProperties:
                      description: A comparator, a number and an optional unit, such as '>= 1200 req/s'. Metrics are read
                        in the base unit (s, B, req/s, %).
                      type: string
                      maxLength: 80
                      pattern: ^ *(<|<=|>|>=|==|!=|≤|≥|≠) *-?[0-9]+(\.[0-9]+)? *(%|req/s|B|KiB|MiB|GiB|ms|s|m|h|d)? *$
                    maxProperties: 32
                    default: {}
                default:
                  phase: SUCCEEDED
                  metrics: {}
              limits:
                description: 'runTime: of the last attempt. latency: from creation to end. retries: attempts - 1.'
                type: object
                properties:
                  runTime:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                  latency:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                  retries:
                    type: integer
                    minimum: 0
                    maximum: 1000000
                default: {}
              expect:
                description: 'A run should begin at each moment of a schedule, at most `grace` later. The fold does not look
                  at it: time zones

                  change by decree, and replicas with other tables would disagree.'
                type: object
                properties:
                  cron:
                    description: 'A cron schedule with five fields: minute, hour, day of month, month, day of week.'
                    type: string
                    maxLength: 200
                    pattern: ^[0-9A-Za-z*,/#-]+( [0-9A-Za-z*,/#-]+){4}$
                  zone:
                    description: Name of a time zone, such as Europe/Zurich.
                    type: string
                    maxLength: 64
                    pattern: ^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+)*$
                    default: UTC
                  grace:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                    default: 5m
                required:
                - cron
              deadline:
                description: Log time since the job's first record, or since its slot.
                type: string
                maxLength: 64
                minLength: 2
                pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
              settle:
                description: How long a job must stay in a terminal phase before its outcome is final. Use none only for sources
                  that never reopen a job.
                type: string
                maxLength: 64
                pattern: ^none$|^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                default: 30s
              reconcilePolicy:
                enum:
                - eventual
                - strict
                default: eventual
                type: string
              ordering:
                description: 'contiguous: a jump in the source''s revisions is held, up to holdMax events and holdFor of log
                  time.'
                type: object
                properties:
                  revisions:
                    enum:
                    - any
                    - contiguous
                    default: any
                    type: string
                  holdMax:
                    type: integer
                    minimum: 1
                    maximum: 4096
                  holdFor:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                default:
                  revisions: any
              predicates:
                type: array
                items:
                  description: A free condition.
                  type: object
                  properties:
                    name:
                      type: string
                      maxLength: 63
                      pattern: ^[A-Za-z_][A-Za-z0-9_]*$
                    cel:
                      description: CEL expression of type bool, without comprehensions and maps. Every number is a double.
                      type: string
                      maxLength: 1024
                      minLength: 1
                  required:
                  - name
                  - cel
                maxItems: 16
                default: []
              stages:
                type: array
                items:
                  type: string
                  maxLength: 128
                  pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:/]*$
                maxItems: 64
                default: []
              cascade:
                description: Children end with their root, in one step. Needs a source that is partitioned by root.
                type: object
                properties:
                  parent:
                    enum:
                    - root
                    type: string
                required:
                - parent
              follow:
                enum:
                - latest
                - pinned
                default: pinned
                type: string
              jobLease:
                description: ttl >= 1.5 x longestStep, keepAlive <= ttl / 3.
                type: object
                properties:
                  ttl:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                  keepAlive:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                  longestStep:
                    description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or 800ms.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                required:
                - ttl
                - keepAlive
                - longestStep
              livenessProbe:
                description: How to see that the job's worker is alive.
                type: object
                properties:
                  httpGet:
                    description: A probe by HTTP.
                    type: object
                    properties:
                      url:
                        type: string
                        maxLength: 2048
                        pattern: ^https?://[^\s/]+[^\s]*$
                      period:
                        description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or
                          800ms.
                        type: string
                        maxLength: 64
                        minLength: 2
                        pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                        default: 10s
                      failureThreshold:
                        type: integer
                        minimum: 1
                        maximum: 1000
                        default: 3
                    required:
                    - url
                required:
                - httpGet
              compensations:
                type: array
                items:
                  description: 'What is ordered when the outcome would be `on`. budget: how often. breaker: failures in a
                    row that stop it.'
                  type: object
                  properties:
                    'on':
                      enum:
                      - EXPIRED
                      - UNPROVEN
                      - VIOLATED
                      type: string
                    action:
                      description: Lower-case letters, digits and hyphens.
                      type: string
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    backoff:
                      description: A duration, or 0s.
                      type: string
                      maxLength: 64
                      minLength: 2
                      pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                      default: 10s
                    budget:
                      type: integer
                      minimum: 1
                      maximum: 1000
                      default: 1
                    expires:
                      description: Whole numbers with the units d, h, m, s, ms, us or ns, largest first, such as 1h30m or
                        800ms.
                      type: string
                      maxLength: 64
                      minLength: 2
                      pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                      default: 5m
                    breaker:
                      type: integer
                      minimum: 1
                      maximum: 1000
                      default: 5
                  required:
                  - 'on'
                  - action
                maxItems: 16
                default: []
              alerts:
                description: When and where job alerts are sent. These rules never change an outcome. Needs fold version 3.
                type: object
                properties:
                  groupBy:
                    description: Open one alert for the contract, or one for each series.
                    enum:
                    - contract
                    - series
                    default: contract
                    type: string
                  failureThreshold:
                    description: Open an alert only after this many runs in a row have failed.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 1
                  remindEvery:
                    description: Notify again at this interval while the alert is open. At least 1m.
                    type: string
                    maxLength: 64
                    minLength: 2
                    pattern: ^([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?([0-9]+us)?([0-9]+ns)?$
                  routes:
                    description: The first matching route applies.
                    type: array
                    items:
                      description: Alerts about jobs that have all of these labels go to these receivers. A route without
                        labels matches all.
                      type: object
                      properties:
                        receivers:
                          type: array
                          items:
                            type: string
                            maxLength: 128
                            pattern: ^[A-Za-z0-9][-A-Za-z0-9_.:/]*$
                          maxItems: 16
                          minItems: 1
                        labels:
                          type: object
                          additionalProperties:
                            type: string
                            maxLength: 256
                          maxProperties: 16
                          default: {}
                      required:
                      - receivers
                    maxItems: 16
                    default: []
