# The static configuration of Traefik 3.7 or newer, with traefik-dynamic.yaml beside it in /etc/traefik.
entryPoints:
  web:
    address: ":80"
  sluice:  # Traefik asks itself here, see traefik-dynamic.yaml
    address: "127.0.0.1:8079"
    forwardedHeaders: {trustedIPs: [127.0.0.1/32]}
    http: {maxHeaderBytes: 60000}  # an enforcer cuts off larger headers, which would look like an outage
ping:
  manualRouting: true  # traefik-dynamic.yaml answers with it if no enforcer does
providers:
  file: {filename: /etc/traefik/traefik-dynamic.yaml}
