# A coordinator and two workers, with TLS. ../README.md creates the Secrets that they mount.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [gossipgrad.yaml]
