# Monitors, recording rules and alerts. Where kube-prometheus-stack runs, its release is their label "release".
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [objects.yaml]
patches:
  - target: {kind: StatefulSet, name: gossipgrad-(coordinator|worker)}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --public-metrics}
  - target: {kind: ConfigMap, name: gossipgrad-gg-runs}
    patch: |-
      - {op: add, path: /data/publicMetrics, value: "true"}
