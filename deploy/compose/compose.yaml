# SPDX-License-Identifier: Apache-2.0
# A cluster on one machine, each worker in a container of its own:
#   GOSSIPGRAD_WORKERS=4 docker compose -f deploy/compose/compose.yaml up --detach
#   ggctl submit -f examples/fashion-lenet.yaml --watch
# No certificates are used: the network is private to this machine, and the coordinator is published on loopback only.
services:
  coordinator:
    image: ${GOSSIPGRAD_IMAGE:-gossipgrad/gossipgrad:0.1.0}
    command: gg-coordinator --insecure-network --listen 0.0.0.0:7070 --http-listen 0.0.0.0:7071 --store /var/lib/gossipgrad/store.db
    ports: ["127.0.0.1:${GOSSIPGRAD_PORT:-7070}:7070"]
    volumes: ["store:/var/lib/gossipgrad"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges"]
    tmpfs: [/tmp]
    restart: on-failure

  worker:
    image: ${GOSSIPGRAD_IMAGE:-gossipgrad/gossipgrad:0.1.0}
    # Containers reach each other by hostname.
    command: ["bash", "-c", "exec gg-worker --insecure-network --coordinator coordinator:7070 --listen $$HOSTNAME:0 --http-listen 0.0.0.0:7071 --threads $$THREADS"]
    deploy: {replicas: "${GOSSIPGRAD_WORKERS:-4}"}
    environment: {THREADS: "${GOSSIPGRAD_THREADS:-1}"}
    volumes: ["${GOSSIPGRAD_DATA:-/usr/share/datasets}:/usr/share/datasets:ro"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges"]
    tmpfs: [/tmp]
    restart: on-failure

volumes:
  store: {}
