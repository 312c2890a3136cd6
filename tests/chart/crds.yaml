# What the chart uses of custom resources, as their own documentation has it. A mistyped field is refused, as kubernetes-validate --strict does for the rest.
definitions:
  strings: &strings {type: object, additionalProperties: {type: string}}
  labelSelector: &labelSelector
    type: object
    additionalProperties: false
    required: [matchLabels]
    properties: {matchLabels: *strings}
  namespaces: &namespaces {type: object, additionalProperties: false, properties: {matchNames: {type: array, items: {type: string}}}}
  endpoints: &endpoints
    type: array
    minItems: 1
    items:
      type: object
      additionalProperties: false
      required: [port]
      properties:
        port: {type: string}
        interval: {type: string, pattern: '^[0-9]+(ms|s|m|h)$'}
        scrapeTimeout: {type: string, pattern: '^[0-9]+(ms|s|m|h)$'}
        scheme: {enum: [http, https]}
        tlsConfig: {type: object}
        honorLabels: {type: boolean}
        relabelings: &relabelings {type: array, items: {type: object}}
        metricRelabelings: *relabelings
  issuerRef: &issuerRef
    type: object
    additionalProperties: false
    required: [name]
    properties: {name: {type: string, minLength: 1}, kind: {enum: [Issuer, ClusterIssuer]}, group: {type: string}}

cert-manager.io/v1/Issuer:
  type: object
  minProperties: 1
  maxProperties: 1
  additionalProperties: false
  properties:
    selfSigned: {type: object, maxProperties: 0}
    ca: {type: object, additionalProperties: false, required: [secretName], properties: {secretName: {type: string}}}
cert-manager.io/v1/Certificate:
  type: object
  additionalProperties: false
  required: [secretName, issuerRef]
  properties:
    secretName: {type: string, minLength: 1}
    isCA: {type: boolean}
    commonName: {type: string, maxLength: 64}
    subject: {type: object, additionalProperties: false, properties: {organizations: {type: array, items: {type: string}}}}
    dnsNames: {type: array, items: {type: string, maxLength: 253}}
    usages: {type: array, items: {enum: [client auth, server auth]}}
    duration: {type: string, pattern: '^[0-9]+h([0-9]+m)?$'}
    renewBefore: {type: string, pattern: '^[0-9]+h([0-9]+m)?$'}
    privateKey:
      type: object
      additionalProperties: false
      properties: {algorithm: {enum: [RSA, ECDSA, Ed25519]}, size: {type: integer}, rotationPolicy: {enum: [Never, Always]}}
    issuerRef: *issuerRef

monitoring.coreos.com/v1/ServiceMonitor:
  type: object
  additionalProperties: false
  required: [selector, endpoints]
  properties: {selector: *labelSelector, namespaceSelector: *namespaces, endpoints: *endpoints}
monitoring.coreos.com/v1/PodMonitor:
  type: object
  additionalProperties: false
  required: [selector, podMetricsEndpoints]
  properties: {selector: *labelSelector, namespaceSelector: *namespaces, podMetricsEndpoints: *endpoints}
monitoring.coreos.com/v1/PrometheusRule:
  type: object
  additionalProperties: false
  required: [groups]
  properties:
    groups:
      type: array
      items:
        type: object
        additionalProperties: false
        required: [name, rules]
        properties:
          name: {type: string}
          interval: {type: string}
          limit: {type: integer}
          rules:
            type: array
            minItems: 1
            items:
              type: object
              additionalProperties: false
              required: [expr]
              oneOf: [{required: [alert]}, {required: [record]}]
              properties:
                alert: {type: string}
                record: {type: string}
                expr: {type: [string, integer]}
                for: {type: string}
                keep_firing_for: {type: string}
                labels: *strings
                annotations: *strings

jobset.x-k8s.io/v1alpha2/JobSet:
  type: object
  additionalProperties: false
  required: [replicatedJobs]
  properties:
    ttlSecondsAfterFinished: {type: integer, minimum: 0}
    failurePolicy:
      type: object
      additionalProperties: false
      properties:
        maxRestarts: {type: integer}
        rules:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, action]
            properties:
              name: {type: string, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'}
              action: {enum: [FailJobSet, RestartJobSet, RestartJobSetAndIgnoreMaxRestarts]}
              onJobFailureReasons:
                type: array
                items: {enum: [BackoffLimitExceeded, DeadlineExceeded, FailedIndexes, MaxFailedIndexesExceeded, PodFailurePolicy]}
    network:
      type: object
      additionalProperties: false
      properties: {enableDNSHostnames: {type: boolean}, publishNotReadyAddresses: {type: boolean}, subdomain: {type: string}}
    replicatedJobs:
      type: array
      minItems: 1
      items:
        type: object
        additionalProperties: false
        required: [name, template]
        # The template is a Job, and checked as one.
        properties: {name: {type: string}, replicas: {type: integer}, template: {type: object, required: [spec]}}

scheduling.volcano.sh/v1beta1/PodGroup:
  type: object
  additionalProperties: false
  properties: {minMember: {type: integer}, queue: {type: string}}
