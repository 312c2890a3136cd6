# Made by scripts/sync-chart of what the chart renders; change that instead.
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gossipgrad-ca
  labels:
    app.kubernetes.io/component: ca
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  isCA: true
  commonName: gossipgrad-ca
  secretName: gossipgrad-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: gossipgrad-self-signed
    kind: Issuer
    group: cert-manager.io
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gossipgrad-client
  labels:
    app.kubernetes.io/component: client
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  secretName: gossipgrad-client-tls
  commonName: client
  subject:
    organizations:
    - gossipgrad:admin
  dnsNames:
  - gossipgrad-client
  usages:
  - client auth
  - server auth
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: gossipgrad-ca
    kind: Issuer
    group: cert-manager.io
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gossipgrad-coordinator
  labels:
    app.kubernetes.io/component: coordinator
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  secretName: gossipgrad-coordinator-tls
  commonName: coordinator
  subject:
    organizations:
    - gossipgrad:coordinator
  dnsNames:
  - gossipgrad-coordinator
  usages:
  - client auth
  - server auth
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: gossipgrad-ca
    kind: Issuer
    group: cert-manager.io
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gossipgrad-submit
  labels:
    app.kubernetes.io/component: submit
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  secretName: gossipgrad-submit-tls
  commonName: submit
  subject:
    organizations:
    - gossipgrad:submit
  dnsNames:
  - gossipgrad-submit
  usages:
  - client auth
  - server auth
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: gossipgrad-ca
    kind: Issuer
    group: cert-manager.io
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gossipgrad-worker
  labels:
    app.kubernetes.io/component: worker
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  secretName: gossipgrad-worker-tls
  commonName: worker
  subject:
    organizations:
    - gossipgrad:worker
  dnsNames:
  - gossipgrad-worker
  usages:
  - client auth
  - server auth
  duration: 2160h
  renewBefore: 720h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: gossipgrad-ca
    kind: Issuer
    group: cert-manager.io
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: gossipgrad-self-signed
  labels:
    app.kubernetes.io/component: ca
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: gossipgrad-ca
  labels:
    app.kubernetes.io/component: ca
    app.kubernetes.io/instance: gossipgrad
    app.kubernetes.io/name: gossipgrad
    app.kubernetes.io/part-of: gossipgrad
    app.kubernetes.io/version: 0.7.0
spec:
  ca:
    secretName: gossipgrad-ca
