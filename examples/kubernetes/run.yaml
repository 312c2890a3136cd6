# A run without Helm, for the cluster release `gossip`. In your copy, change the name, both images and the end of `args`.
# scripts/sync-chart renders this file from helm/gossipgrad-run.
apiVersion: batch/v1
kind: Job
metadata:
  name: "my-run"
  labels:
    app.kubernetes.io/component: run
    app.kubernetes.io/name: gossipgrad-run
    gossipgrad.dev/cluster: gossip
spec:
  completionMode: Indexed
  # Keep both equal to workers.max below.
  completions: 2
  parallelism: 2
  backoffLimitPerIndex: 4
  maxFailedIndexes: 0
  podFailurePolicy:
    rules:
      # Training has failed (8) or was cancelled (9). No retry cures a wrong job (2), a name in use (5), a wrong
      # certificate (6, 77) or wrong flags (64).
      - action: FailJob
        onExitCodes: {containerName: worker, operator: In, values: [2, 5, 6, 8, 9, 64, 77]}
      # An evicted or deleted Pod is replaced, however often that happens.
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      - action: Ignore
        onExitCodes: {operator: In, values: [143]}
  template:
    metadata:
      labels:
        app.kubernetes.io/component: run
        app.kubernetes.io/name: gossipgrad-run
        gossipgrad.dev/cluster: gossip
      annotations:
        kubectl.kubernetes.io/default-container: worker
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The pause container is then PID 1, and reaps a script's orphans.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 120
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        - name: submit
          # These are arguments of `ggctl apply`.
          args:
            - "--set=checkpoint.folder=/var/lib/gossipgrad/checkpoints"
            - "--set=checkpoint.upload=true"
            - "--set=model.output=/var/lib/gossipgrad/model.safetensors"
            - "--set=model.upload=true"
            - "--set=workers.dedicated=true"
            - "--set=workers.max=2"
            - "--set=workers.min=2"
            - "--"
            - "python"
            - "spirals.py"
          command:
            - sh
            - -c
            - |
              submit() (
                set -e
                fail() { echo "error: $2" >&2; exit "$1"; }
                command -v ggctl >/dev/null || fail 64 "the image has no ggctl on its PATH: add GossipGraD's wheel to it"
                security=''
                if [ "$GG_RUN_TLS" = true ]; then
                  [ -f /etc/gossipgrad/submit/tls.crt ] ||
                    fail 77 "the cluster uses TLS, but Secret gossip-gossipgrad-submit-tls is missing or has no tls.crt:
                  create it from a certificate of the role submit, or set tls.submitSecret"
                  security=--tls=/etc/gossipgrad/submit
                fi
                ggctl --server="$GG_RUN_COORDINATOR" $security --request-timeout=130s \
                  apply --name="$GG_RUN_NAME" --key="$GG_RUN_UID" "$@"
              )
              { submit "$@" 2>&1; echo $? >/run/gossipgrad-submission/code; } | tee /run/gossipgrad-submission/output
            - submit
          image: "registry.example.com/train:1"
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
          env:
            - name: GG_RUN_COORDINATOR
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: coordinator}}
            - name: GG_RUN_TLS
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: tls}}
            - name: GG_RUN_PUBLIC_METRICS
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: publicMetrics, optional: true}}
            - name: GG_RUN_NAME
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
            - name: GG_RUN_NODE
              valueFrom: {fieldRef: {fieldPath: "spec.nodeName"}}
            - name: GG_RUN_POD
              valueFrom: {fieldRef: {fieldPath: "metadata.name"}}
            - name: GG_RUN_POD_IP
              valueFrom: {fieldRef: {fieldPath: "status.podIP"}}
            - name: GG_RUN_UID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}
            - name: GG_RUN_CPUS
              valueFrom: {resourceFieldRef: {resource: requests.cpu}}
            - name: "GOSSIPGRAD_LOCAL_RANK"
              value: "0"
            - name: "HOME"
              value: "/tmp"
            - name: "USER"
              value: "gossipgrad"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
          volumeMounts:
            - {name: gossipgrad-shm, mountPath: /dev/shm}
            - {name: gossipgrad-submission, mountPath: /run/gossipgrad-submission}
            - {name: gossipgrad-tmp, mountPath: /tmp}
            - {name: gossipgrad-work, mountPath: /var/lib/gossipgrad}
            - {name: gossipgrad-submit, mountPath: /etc/gossipgrad/submit, readOnly: true}
      containers:
        - name: worker
          command:
            - sh
            - -ec
            - |
              cat /run/gossipgrad-submission/output
              read -r code </run/gossipgrad-submission/code
              [ "$code" = 0 ] || exit "$code"
              fail() { echo "error: $2" >&2; exit "$1"; }
              command -v gg-worker >/dev/null || fail 64 "the image has no gg-worker on its PATH: add GossipGraD's wheel to it"
              security=--insecure-network
              if [ "$GG_RUN_TLS" = true ]; then
                [ -f /etc/gossipgrad/worker/tls.crt ] ||
                  fail 77 "the cluster uses TLS, but Secret gossip-gossipgrad-worker-tls is missing or has no tls.crt:
                create it from a certificate of the role worker, or set tls.workerSecret"
                security=--tls=/etc/gossipgrad/worker
              fi
              any=0.0.0.0
              case $GG_RUN_POD_IP in *:*) any='[::]' ;; esac
              exec gg-worker --coordinator="$GG_RUN_COORDINATOR" $security --job="$GG_RUN_NAME" --worker-id="$GG_RUN_POD" \
                --listen="$any:7080" --advertise-host="$GG_RUN_POD_IP" --http-listen="$any:7081" --topology=host="$GG_RUN_NODE" \
                --cache-dir=/tmp/gossipgrad --log-format=text --threads="$GG_RUN_CPUS" --allow-scripts \
                ${GG_RUN_PUBLIC_METRICS:+--public-metrics} --coordinator-timeout-seconds=120 --grace-seconds=110
          image: "registry.example.com/train:1"
          resources:
            requests:
              cpu: "1"
              memory: 2Gi
          env:
            - name: GG_RUN_COORDINATOR
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: coordinator}}
            - name: GG_RUN_TLS
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: tls}}
            - name: GG_RUN_PUBLIC_METRICS
              valueFrom: {configMapKeyRef: {name: gossip-gg-runs, key: publicMetrics, optional: true}}
            - name: GG_RUN_NAME
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}
            - name: GG_RUN_NODE
              valueFrom: {fieldRef: {fieldPath: "spec.nodeName"}}
            - name: GG_RUN_POD
              valueFrom: {fieldRef: {fieldPath: "metadata.name"}}
            - name: GG_RUN_POD_IP
              valueFrom: {fieldRef: {fieldPath: "status.podIP"}}
            - name: GG_RUN_UID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']"}}
            - name: GG_RUN_CPUS
              valueFrom: {resourceFieldRef: {resource: requests.cpu}}
            - name: "GOSSIPGRAD_LOCAL_RANK"
              value: "0"
            - name: "HOME"
              value: "/tmp"
            - name: "USER"
              value: "gossipgrad"
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
          volumeMounts:
            - {name: gossipgrad-shm, mountPath: /dev/shm}
            - {name: gossipgrad-submission, mountPath: /run/gossipgrad-submission}
            - {name: gossipgrad-tmp, mountPath: /tmp}
            - {name: gossipgrad-work, mountPath: /var/lib/gossipgrad}
            - {name: gossipgrad-worker, mountPath: /etc/gossipgrad/worker, readOnly: true}
          ports:
            - {name: transport, containerPort: 7080}
            - {name: http, containerPort: 7081}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 430
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: gossipgrad-shm
          emptyDir: {medium: Memory, sizeLimit: "2Gi"}
        - name: gossipgrad-submission
          emptyDir: {}
        - name: gossipgrad-tmp
          emptyDir: {}
        - name: gossipgrad-work
          emptyDir: {}
        # A cluster without TLS has neither Secret.
        - name: gossipgrad-submit
          secret: {secretName: "gossip-gossipgrad-submit-tls", optional: true, defaultMode: 0440}
        - name: gossipgrad-worker
          secret: {secretName: "gossip-gossipgrad-worker-tls", optional: true, defaultMode: 0440}
