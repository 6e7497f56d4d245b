# Envoy decides each request itself, with Sluice as a dynamic module. It needs Envoy 1.38 or newer, and
# the folder of libsluice.so in the environment variable ENVOY_DYNAMIC_MODULES_SEARCH_PATH. Replace:
#   peers                     the enforcers; this address is that of the pool "default"
#   /etc/sluice/gossip/keys   the gossip keys of the pool
#   app, 8080                 your application
#   shop                      spec.domain of the RateLimitPolicy
static_resources:
  listeners:
  - address: {socket_address: {address: "::", port_value: 80, ipv4_compat: true}}
    per_connection_buffer_limit_bytes: 32768  # with Envoy's default of 1 MiB, a flood of bodies delays other clients for seconds
    filter_chains:
    - filters:
      - name: envoy.filters.network.http_connection_manager
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: ingress
          use_remote_address: true     # source.address is the address of the connection, not what X-Forwarded-For says
          upgrade_configs: [{upgrade_type: websocket}]
          http2_protocol_options:      # the connection's window covers all streams, or waiting uploads would block admitted ones
            {max_concurrent_streams: 1000, initial_stream_window_size: 1048576, initial_connection_window_size: 2147483647}
          route_config:
            virtual_hosts:
            - name: all
              domains: ["*"]
              request_body_buffer_limit: 1048576  # for retries, which otherwise have only the connection's limit
              routes:                  # for a language model, add timeout: 0s to the route; the default is 15 s
              - match: {prefix: /}
                route: {cluster: app}
          http_filters:
          - name: sluice
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.dynamic_modules.v3.DynamicModuleFilter
              dynamic_module_config: {name: sluice}
              filter_name: sluice
              filter_config:
                "@type": type.googleapis.com/google.protobuf.Struct
                value:
                  domain: shop
                  peers: dns:default-enforcers.sluice-system:7946
                  gossipKeyFile: /etc/sluice/gossip/keys
                  onFailure: Admit     # Deny: clients get 503 until the module has its policies
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: app
    type: STRICT_DNS
    load_assignment:
      cluster_name: app
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: app, port_value: 8080}}}
