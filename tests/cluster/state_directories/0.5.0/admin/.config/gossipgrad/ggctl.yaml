apiVersion: gossipgrad.dev/v1
kind: Config
current: "127.0.0.1"
contexts:
  "127.0.0.1":
    server: "127.0.0.1:40381"
    tls: "/tmp/tmp24atqxh2/admin/.local/state/gossipgrad/cluster-d55dbe19c9ad/admin@admin-vm"
