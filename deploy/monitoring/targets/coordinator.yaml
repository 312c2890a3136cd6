# gg-coordinator --http-listen HOST:PORT; this is its default. With TLS, any address but loopback needs --public-metrics.
- targets: ["127.0.0.1:7071"]
