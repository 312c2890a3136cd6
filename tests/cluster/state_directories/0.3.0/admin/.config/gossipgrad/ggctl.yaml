apiVersion: gossipgrad.dev/v1
kind: Config
current: "127.0.0.1"
contexts:
  "127.0.0.1":
    server: "127.0.0.1:35949"
    tls: "/tmp/tmpy0cxa77i/admin/.local/state/gossipgrad/cluster-2ede2883404d/admin@recorder"
