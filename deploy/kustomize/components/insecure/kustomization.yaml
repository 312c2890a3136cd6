# No TLS: whoever can reach the Pods can submit jobs, and read and delete those of others.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: volumes.yaml
  - target: {kind: ConfigMap, name: gossipgrad-gg-runs}
    patch: |-
      - {op: replace, path: /data/tls, value: "false"}
      - {op: remove, path: /data/submitSecret}
      - {op: remove, path: /data/workerSecret}
  - target: {kind: StatefulSet, name: gossipgrad-coordinator}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/args/5, value: --tls=/etc/gossipgrad/tls}
      - {op: replace, path: /spec/template/spec/containers/0/args/5, value: --insecure-network}
  - target: {kind: StatefulSet, name: gossipgrad-worker}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/args/16, value: --tls=/etc/gossipgrad/tls}
      - {op: replace, path: /spec/template/spec/containers/0/args/16, value: --insecure-network}
