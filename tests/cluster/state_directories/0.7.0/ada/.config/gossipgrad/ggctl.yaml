apiVersion: gossipgrad.dev/v1
kind: Config
current: "127.0.0.1"
contexts:
  "127.0.0.1":
    server: "127.0.0.1:43495"
    tls: "/tmp/tmpjmwz_vhb/ada/.local/state/gossipgrad/cluster-38175e36bd41/submit@ada-vm"
