# What a "# @schema {$ref: NAME}" in helm/gossipgrad/values.yaml stands for: JSON Schema, draft 7. `examples` are tried by the tests.

shortName: {type: string, pattern: '^([a-z]([-a-z0-9]{0,38}[a-z0-9])?)?$'}
optionalName: {type: string, maxLength: 253, pattern: '^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$'}
optionalNamespace: {type: string, pattern: '^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$'}
resourceName: {type: string, pattern: '^[a-z0-9]([a-z0-9.-]{0,40}[a-z0-9])?/[A-Za-z0-9]([A-Za-z0-9_.-]{0,40}[A-Za-z0-9])?$'}
optionalResourceName: {type: string, pattern: '^([a-z0-9]([a-z0-9.-]{0,40}[a-z0-9])?/[A-Za-z0-9]([A-Za-z0-9_.-]{0,40}[A-Za-z0-9])?)?$'}
registry: {type: string, pattern: '^([a-z0-9]([a-z0-9.-]*[a-z0-9])?(:[0-9]+)?(/[a-z0-9]+([._/-][a-z0-9]+)*)?)?$'}
digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$'}
secretNames:
  type: array
  items: {type: object, additionalProperties: false, required: [name], properties: {name: {type: string, minLength: 1}}}
  examples: [[{name: registry-login}]]

port: {type: integer, minimum: 1, maximum: 65535}
quantity: {type: string, pattern: '^[1-9][0-9]{0,9}([.][0-9]{1,3})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$'}
optionalQuantity: {type: string, pattern: '^([1-9][0-9]{0,9}([.][0-9]{1,3})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?)?$'}
hours: {type: string, pattern: '^[1-9][0-9]{0,5}h([0-9]{1,2}m)?$'}
seconds: {type: string, pattern: '^[1-9][0-9]{0,5}(s|m|h)$'}
schedule: {type: string, pattern: '^(@[a-z]+|[^ ]+( [^ ]+){4})$', examples: ["*/30 * * * *", "@weekly"]}
optionalUrl: {type: string, pattern: '^(https?://[^ #]+)?$', examples: ["https://example.com/runbooks"]}
urls:
  type: array
  items: {type: string, pattern: '^https?://[^ #]+$'}
  examples: [["https://data.example.com/imagenet/", "http://10.0.0.9:9000/shards"]]
countOrShare:
  anyOf: [{type: integer, minimum: 0}, {type: string, pattern: '^(100|[0-9]{1,2})%$'}]
  examples: [0, 3, 10%]

tree: {type: object}
strings: {type: object, additionalProperties: {type: string}, examples: [{example.com/note: 'on call: "yes" {{ }}'}]}
labels:
  type: object
  propertyNames: {pattern: '^([a-z0-9]([a-z0-9.-]*[a-z0-9])?/)?[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?$'}
  additionalProperties: {type: string, pattern: '^([A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?)?$'}
  examples: [{team: vision, example.com/tier: "1"}, {app.kubernetes.io/version: "7", app.kubernetes.io/name: other}]
switches: {type: object, additionalProperties: {type: boolean}, examples: [{GossipGradQueueWaitLong: true, GossipGradJobFailed: false}]}
limits:  # as text too: --set knows no fractions
  type: object
  additionalProperties: {type: [number, string], minimum: 0, pattern: '^[0-9]+([.][0-9]+)?$'}
  examples: [{GossipGradQueueWaitLong: 7200, GossipGradStraggler: "2.5"}]
topology:
  type: object
  propertyNames: {pattern: '^[A-Za-z0-9][A-Za-z0-9_.-]*$', not: {const: host}}
  additionalProperties: {type: string, pattern: '^[A-Za-z0-9][A-Za-z0-9_.-]*$'}
  examples: [{rack: a7, rail-group: "3"}]
topologyLabels:
  type: object
  propertyNames: {pattern: '^[A-Za-z0-9][A-Za-z0-9_-]*$', not: {const: host}}
  additionalProperties: {type: string, pattern: "^[A-Za-z0-9./_-]+$"}
  examples: [{zone: topology.kubernetes.io/zone}]
objects:
  type: array
  items: {anyOf: [{type: object, required: [apiVersion, kind]}, {type: string}]}
  examples:
    - [{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ include "gossipgrad.fullname" . }}-more'}, data: {a: "1"}}]
    - ["apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}-text\n"]

accessModes:
  type: array
  minItems: 1
  uniqueItems: true
  items: {enum: [ReadWriteOnce, ReadWriteMany, ReadWriteOncePod]}
  if: {contains: {const: ReadWriteOncePod}}
  then: {maxItems: 1}
  examples: [[ReadWriteOncePod], [ReadWriteOnce, ReadWriteMany]]
resources:
  type: object
  additionalProperties: false
  properties:
    requests: &amounts {type: object, additionalProperties: {type: [string, number]}}
    limits: *amounts
    claims: {type: array, items: {type: object, required: [name]}}
  examples: [{}, {limits: {cpu: 4, memory: 1.5Gi}}, {requests: {cpu: 0.5}, limits: {cpu: 1500m, ephemeral-storage: 1Gi}}]
resourceClaims: {type: array, items: {type: object, required: [name]}, examples: [[{name: gpu, resourceClaimTemplateName: one-gpu}]]}
schedulingGroup: {type: object, additionalProperties: false, properties: {podGroupName: {type: string}}, examples: [{podGroupName: workers}]}
flags:
  type: array
  items: {type: string, pattern: '^--[a-z]'}
  examples: [["--fail-points=a: b"], ["--port-file=/tmp/\"ports\" #1.json"]]
env:
  type: object
  propertyNames: {pattern: '^[A-Za-z_][A-Za-z0-9_]*$'}
  additionalProperties: {anyOf: [{type: [string, number, boolean]}, {type: object, additionalProperties: false, required: [valueFrom], properties: {valueFrom: {type: object}}}]}
  examples: [{OMP_NUM_THREADS: 4, NOTE: 'a: "b" #c', POD_IP: 10.0.0.1, DEBUG: true}, {SECRET: {valueFrom: {secretKeyRef: {name: s, key: k}}}}]
envFrom:
  type: array
  items: {type: object, additionalProperties: false, properties: {prefix: {type: string}, configMapRef: {type: object}, secretRef: {type: object}}}
  examples: [[{secretRef: {name: s}}, {prefix: A_, configMapRef: {name: c, optional: true}}]]
volumes: {type: array, items: {type: object, required: [name]}, examples: [[{name: scratch, emptyDir: {medium: Memory, sizeLimit: 1Gi}}]]}
mounts: {type: array, items: {type: object, required: [name, mountPath]}, examples: [[{name: tmp, mountPath: /scratch, subPath: s}]]}
containers: {type: array, items: {type: object, required: [name, image]}, examples: [[{name: helper, image: "example.com/helper:1", command: [sleep, "1"]}]]}

podSecurity:
  type: object
  additionalProperties: false
  properties:
    runAsNonRoot: {type: boolean}
    runAsUser: {type: integer, minimum: 0}
    runAsGroup: {type: integer, minimum: 0}
    seccompProfile: {type: object}
    seLinuxOptions: {type: object}
    appArmorProfile: {type: object}
    fsGroup: {type: integer, minimum: 0}
    fsGroupChangePolicy: {enum: [Always, OnRootMismatch]}
    supplementalGroups: {type: array, items: {type: integer}}
    sysctls: {type: array, items: {type: object}}
  examples: [{fsGroup: 100, supplementalGroups: [44]}]
security:
  type: object
  additionalProperties: false
  properties:
    runAsNonRoot: {type: boolean}
    runAsUser: {type: integer, minimum: 0}
    runAsGroup: {type: integer, minimum: 0}
    seccompProfile: {type: object}
    seLinuxOptions: {type: object}
    appArmorProfile: {type: object}
    allowPrivilegeEscalation: {type: boolean}
    privileged: {type: boolean}
    readOnlyRootFilesystem: {type: boolean}
    procMount: {type: string}
    capabilities: {type: object, additionalProperties: false, properties: {add: {type: array}, drop: {type: array}}}
  examples: [{runAsUser: 1000}, {capabilities: {add: [SYS_NICE]}}]
probe:
  type: object
  additionalProperties: false
  properties:
    initialDelaySeconds: {type: integer, minimum: 0}
    periodSeconds: {type: integer, minimum: 1}
    timeoutSeconds: {type: integer, minimum: 1}
    failureThreshold: {type: integer, minimum: 1}
  examples: [{failureThreshold: 600}]
lifecycle:
  type: object
  additionalProperties: false
  properties: {preStop: {type: object}, postStart: {type: object}}
  examples: [{preStop: {exec: {command: [ggctl, version, --client]}}}]

tolerations:
  type: array
  items:
    type: object
    additionalProperties: false
    properties:
      key: {type: string}
      operator: {enum: [Exists, Equal, Lt, Gt]}
      value: {type: string}
      effect: {enum: [NoSchedule, PreferNoSchedule, NoExecute]}
      tolerationSeconds: {type: integer}
  examples: [[{key: spot, operator: Exists, effect: NoExecute, tolerationSeconds: 60}]]
affinity:
  type: object
  additionalProperties: false
  properties: {nodeAffinity: {type: object}, podAffinity: {type: object}, podAntiAffinity: {type: object}}
  examples:
    - podAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 1, podAffinityTerm: {topologyKey: topology.kubernetes.io/rack, labelSelector: {matchLabels: {a: b}}}}
spread:
  type: array
  items: {type: object, required: [topologyKey, maxSkew, whenUnsatisfiable]}
  examples: [[{topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}]]
hostAliases:
  type: array
  items: {type: object, additionalProperties: false, required: [ip, hostnames], properties: {ip: {type: string}, hostnames: {type: array}}}
  examples: [[{ip: 10.0.0.1, hostnames: [storage]}]]
dnsConfig:
  type: object
  additionalProperties: false
  properties: {nameservers: {type: array}, searches: {type: array}, options: {type: array}}
  examples: [{options: [{name: ndots, value: "2"}]}]

networks:
  type: array
  items: {type: string, pattern: '^[a-z0-9][a-z0-9./@-]*$'}
  examples: [[rail-0, other/rail-1@net2]]
peers:
  type: array
  items: {type: object, additionalProperties: false, properties: {podSelector: {type: object}, namespaceSelector: {type: object}, ipBlock: {type: object}}}
  examples: [[], [{ipBlock: {cidr: 10.0.0.0/8}}, {podSelector: {}, namespaceSelector: {matchLabels: {a: b}}}]]
egress:
  type: array
  items: {type: object, additionalProperties: false, properties: {to: {type: array}, ports: {type: array}}}
  examples: [[{to: [{ipBlock: {cidr: 10.0.0.0/8}}], ports: [{port: 443}]}]]
tlsConfig: {type: object, examples: [{serverName: mesh, ca: {secret: {name: mesh, key: ca.crt}}}]}
relabelings:
  type: array
  items:
    type: object
    additionalProperties: false
    properties:
      sourceLabels: {type: array, items: {type: string}}
      separator: {type: string}
      targetLabel: {type: string}
      regex: {type: string}
      modulus: {type: integer}
      replacement: {type: string}
      action: {type: string}
  examples: [[{sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}]]
