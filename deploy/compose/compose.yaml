# SPDX-License-Identifier: Apache-2.0
# A cluster on one machine, each worker in a container of its own:
#   GOSSIPGRAD_WORKERS=4 docker compose -f deploy/compose/compose.yaml up --detach
#   ggctl submit -f examples/fashion-lenet.yaml --set data.path=/var/lib/gossipgrad/data/fashion-mnist --watch
# No certificates are used: the network is private to this machine, and the coordinator is published on loopback only.
services:
  coordinator:
    image: ${GOSSIPGRAD_IMAGE:-localhost/gossipgrad/gossipgrad:0.7.0}
    command: gg-coordinator --insecure-network --listen 0.0.0.0:7070 --http-listen 0.0.0.0:7071 --store /var/lib/gossipgrad/store.db
    ports: ["127.0.0.1:${GOSSIPGRAD_PORT:-7070}:7070"]
    volumes: ["store:/var/lib/gossipgrad"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges"]
    tmpfs: [/tmp]
    restart: on-failure

  worker:
    image: ${GOSSIPGRAD_IMAGE:-localhost/gossipgrad/gossipgrad:0.7.0}
    # Containers reach each other by hostname.
    command:
      - bash
      - -fc
      - >-
        exec gg-worker --insecure-network --coordinator coordinator:7070 --listen $$HOSTNAME:0 --http-listen 0.0.0.0:7071
        --job-files /var/lib/gossipgrad --cache-dir /var/cache/gossipgrad --threads $$THREADS $$FLAGS
    deploy: {replicas: "${GOSSIPGRAD_WORKERS:-4}"}
    # podman-compose 1.0 does not expand an empty default, hence the space.
    environment: {THREADS: "${GOSSIPGRAD_THREADS:-1}", FLAGS: "${GOSSIPGRAD_WORKER_FLAGS:- }"}
    # The image gives each worker a volume for its cache.
    volumes: ["files:/var/lib/gossipgrad", "${GOSSIPGRAD_DATA:-/usr/share/datasets}:/var/lib/gossipgrad/data:ro"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges"]
    tmpfs: [/tmp]
    restart: on-failure

volumes:
  store: {}
  files: {}  # checkpoints and trained models
