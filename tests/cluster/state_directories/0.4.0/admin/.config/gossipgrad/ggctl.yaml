apiVersion: gossipgrad.dev/v1
kind: Config
current: "127.0.0.1"
contexts:
  "127.0.0.1":
    server: "127.0.0.1:36813"
    tls: "/tmp/tmpzyo_zjoo/admin/.local/state/gossipgrad/cluster-ecf80cab61a2/admin@admin-recorder"
