apiVersion: gossipgrad.dev/v1
kind: Config
current: "127.0.0.1"
contexts:
  "127.0.0.1":
    server: "127.0.0.1:40381"
    tls: "/tmp/tmp24atqxh2/ada/.local/state/gossipgrad/cluster-d55dbe19c9ad/submit@ada-vm"
