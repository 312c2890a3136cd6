# An authority for this cluster, certificates of cert-manager, and daemons that use them.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [objects.yaml]
patches:
  - path: volumes.yaml
  - target: {kind: ConfigMap, name: gossipgrad-gg-runs}
    patch: |-
      - {op: replace, path: /data/tls, value: "true"}
      - {op: add, path: /data/submitSecret, value: gossipgrad-submit-tls}
      - {op: add, path: /data/workerSecret, value: gossipgrad-worker-tls}
  - target: {kind: StatefulSet, name: gossipgrad-coordinator}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/args/5, value: --insecure-network}
      - {op: replace, path: /spec/template/spec/containers/0/args/5, value: --tls=/etc/gossipgrad/tls}
  - target: {kind: StatefulSet, name: gossipgrad-worker}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/args/16, value: --insecure-network}
      - {op: replace, path: /spec/template/spec/containers/0/args/16, value: --tls=/etc/gossipgrad/tls}
