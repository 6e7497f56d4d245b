# One Envoy plays both the proxy and the service in docs/tutorials. For real traffic, copy config/proxies/envoy-ext-proc.yaml,
# which also survives a rollout of the enforcers.
static_resources:
  listeners:
  # The proxy asks the enforcer about each request.
  - address: {socket_address: {address: 127.0.0.1, port_value: 8800}}
    filter_chains:
    - filters:
      - name: envoy.filters.network.http_connection_manager
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: proxy
          route_config:
            virtual_hosts:
            - name: all
              domains: ["*"]
              routes:
              - {match: {prefix: /}, route: {cluster: service, timeout: 0s}}
          http_filters:
          - name: sluice
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_proc.v3.ExternalProcessor
              allow_mode_override: true
              processing_mode: {request_header_mode: SEND, response_header_mode: SKIP}
              request_attributes: [source.address, xds.node.user_agent_build_version.version.minor_number]
              message_timeout: 40s
              max_message_timeout: 300s
              grpc_service:
                envoy_grpc: {cluster_name: sluice}
                initial_metadata:
                - {key: sluice-domain, value: tutorial}  # selects the policies
                - {key: sluice-max-wait, value: 10s}     # lets requests wait their turn
                - {key: sluice-message-timeout, value: 40s}
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  # The service takes a second for each request. At /v1/chat/completions, it answers like a language model.
  - address: {socket_address: {address: 127.0.0.1, port_value: 8801}}
    filter_chains:
    - filters:
      - name: envoy.filters.network.http_connection_manager
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: service
          route_config:
            virtual_hosts:
            - name: all
              domains: ["*"]
              routes:
              - match: {path: /v1/chat/completions}
                response_headers_to_add:
                - {header: {key: content-type, value: application/json}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
                direct_response:
                  status: 200
                  body:
                    inline_string: |
                      {"choices":[{"message":{"role":"assistant","content":"Hello!"}}],"usage":{"prompt_tokens":100,"completion_tokens":200}}
              - {match: {prefix: /}, direct_response: {status: 200}}
          http_filters:
          - name: envoy.filters.http.fault
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.fault.v3.HTTPFault
              delay: {fixed_delay: 1s, percentage: {numerator: 100}}
          - name: envoy.filters.http.router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: service
    load_assignment:
      cluster_name: service
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8801}}}
  - name: sluice
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: {http2_protocol_options: {}}
    load_assignment:
      cluster_name: sluice
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 8081}}}
