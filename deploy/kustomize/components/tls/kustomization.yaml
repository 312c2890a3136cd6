# cert-manager makes a CA for this cluster, and the Secrets that the base mounts.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [objects.yaml]
