# Tests of config/monitoring/rules.yaml for promtool. Each one has the metrics of a problem, and
# what fires after 20 minutes. `make alerts` runs them.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: a healthy pool raises no alert, and neither does a single wrong request
  interval: 1m
  input_series:
  - {series: 'sluice_pool_policies{pool="default", reason="Accepted"}', values: 5x60}
  - {series: 'sluice_pool_enforcers{pool="default", state="programmed"}', values: 2x60}
  - {series: 'sluice_pool_enforcers{pool="default", state="lagging"}', values: 0x60}
  - {series: 'sluice_build_info{pool="default", pod="a"}', values: 1x60}
  - {series: 'sluice_build_info{pool="default", pod="b"}', values: 1x60}
  - {series: 'sluice_peers{pool="default", pod="a"}', values: 1x60}
  - {series: 'sluice_peers{pool="default", pod="b"}', values: 1x60}
  - {series: 'sluice_policies{pool="default", pod="a"}', values: 5x60}
  - {series: 'sluice_policies_last_reload_successful{pool="default", pod="a"}', values: 1x60}
  - {series: 'sluice_api_server_lost{pool="default", pod="a"}', values: 0x15 1x3 0x41}
  - {series: 'sluice_unknown_domain_requests_total{pool="default", pod="a"}', values: 0x15 1x44}
  - {series: 'sluice_proxy_problems_total{pool="default", pod="a", problem="no_path"}', values: 0x15 1x44}
  - {series: 'sluice_expression_errors_total{pool="default", pod="a"}', values: 0x15 1x44}
  - {series: 'sluice_requests_refused_total{pool="default", pod="a", reason="overload"}', values: 0x15 1x44}
  - {series: 'sluice_requests_refused_total{pool="default", pod="a", reason="caller_gone"}', values: 0+9x60}
  - {series: 'sluice_request_duration_seconds_bucket{pool="default", pod="a", le="0.005"}', values: 0+1000x60}
  - {series: 'sluice_request_duration_seconds_bucket{pool="default", pod="a", le="+Inf"}', values: 0+1001x60}
  - {series: 'sluice_keys_evicted_total{pool="default", pod="a"}', values: 0x60}
  - {series: 'sluice_exact_decisions_total{pool="default", pod="a", by="full"}', values: 0x60}
  - {series: 'sluice_exact_silent_peers{pool="default", pod="a"}', values: 0x60}
  - {series: 'sluice_limit_over_admitted_tokens_total{pool="default", namespace="shop", policy="web", limit="all"}', values: 0+5x60}
  - {series: 'sluice_limit_tokens_total{pool="default", namespace="shop", policy="web", limit="all", outcome="admitted"}', values: 0+1000x60}
  - {series: 'sluice_gossip_frames_passed_on_total{pool="default", pod="a"}', values: 0x60}
  - {series: 'sluice_gossip_frames_dropped_total{pool="default", pod="a", reason="forged"}', values: 0x15 1x44}
  - {series: 'sluice_tls_certificate_expiration_timestamp_seconds{pool="default", pod="a"}', values: 2592000x60}
  - {series: 'sluice_tls_last_reload_successful{pool="default", pod="a"}', values: 1x60}
  promql_expr_test:
  - {eval_time: 12m, expr: 'ALERTS{alertstate="firing"}'}
  - {eval_time: 20m, expr: 'ALERTS{alertstate="firing"}'}
  - {eval_time: 60m, expr: 'ALERTS{alertstate="firing"}'}

- name: SluiceNoEnforcer, because none runs
  interval: 1m
  input_series:
  - {series: 'sluice_pool_enforcers{pool="default", state="programmed"}', values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (alertname, pool) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="SluiceNoEnforcer"}', value: 1}]}
- name: SluiceNoEnforcer, because none is ready
  interval: 1m
  input_series:
  - {series: 'sluice_build_info{pool="bad"}', values: 1x20}
  - {series: 'sluice_pool_enforcers{pool="bad", state="programmed"}', values: 0x20}
  - {series: 'sluice_pool_enforcers{pool="good", state="programmed"}', values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (alertname, pool) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="SluiceNoEnforcer", pool="bad"}', value: 1}]}
- name: SluicePoliciesGone
  interval: 1m
  input_series:
  - {series: 'sluice_policies{pool="bad", pod="a"}', values: 3x10 0x10}
  - {series: 'sluice_policies{pool="new", pod="b"}', values: 0x20}
  - {series: 'sluice_policies{pool="good", pod="c"}', values: 3x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluicePoliciesGone"}', exp_samples: [{labels: 'ALERTS{alertname="SluicePoliciesGone", alertstate="firing", pool="bad", severity="critical"}', value: 1}]}
- name: SluiceLimitsPaused
  interval: 1m
  input_series:
  - {series: 'sluice_limits_paused{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_limits_paused{pool="good", pod="b"}', values: 1x10 0x10}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceLimitsPaused"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceLimitsPaused", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCountsLost
  interval: 1m
  input_series:
  - {series: 'sluice_pool_counts_lost{pool="bad"}', values: 0x10 1x10}
  - {series: 'sluice_pool_counts_lost{pool="good"}', values: 1x10 0x10}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCountsLost"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCountsLost", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceManagerDown, because the only one waits for the API server
  interval: 1m
  input_series:
  - {series: sluice_manager_build_info, values: 1x20}
  - {series: sluice_build_info, values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (alertname, pool) (ALERTS{alertstate="firing"})', exp_samples: [{labels: '{alertname="SluiceManagerDown"}', value: 1}]}
- name: SluicePolicyNotAccepted
  interval: 1m
  input_series:
  - {series: 'sluice_pool_policies{pool="bad", reason="Invalid"}', values: 1x20}
  - {series: 'sluice_pool_policies{pool="good", reason="Accepted"}', values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluicePolicyNotAccepted"}', exp_samples: [{labels: 'ALERTS{alertname="SluicePolicyNotAccepted", alertstate="firing", pool="bad", reason="Invalid", severity="warning"}', value: 1}]}
- name: SluicePoliciesOutdated, by the manager and by the enforcers
  interval: 1m
  input_series:
  - {series: 'sluice_pool_enforcers{pool="silent", state="silent"}', values: 1x20}
  - {series: 'sluice_policies_last_reload_successful{pool="standalone", pod="a"}', values: 0x20}
  - {series: 'sluice_policies_last_reload_successful{pool="good", pod="b"}', values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (pool) (ALERTS{alertname="SluicePoliciesOutdated", alertstate="firing"})', exp_samples: [{labels: '{pool="silent"}', value: 1}, {labels: '{pool="standalone"}', value: 1}]}
- name: SluiceAPIServerLost
  interval: 1m
  input_series:
  - {series: 'sluice_api_server_lost{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_api_server_lost{pool="good", pod="b"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceAPIServerLost"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceAPIServerLost", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceJournalFailed
  interval: 1m
  input_series:
  - {series: 'sluice_journal_failed{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_journal_failed{pool="good", pod="b"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceJournalFailed"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceJournalFailed", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceStorageFailed
  interval: 1m
  input_series:
  - {series: 'sluice_storage_failed{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_storage_failed{pool="good", pod="b"}', values: 0x20}
  - {series: 'sluice_database_sync_age_seconds{pool="bad", pod="a"}', values: 0.5x20}
  - {series: 'sluice_storage_failed{pool="outage", pod="c"}', values: 1x20}
  - {series: 'sluice_database_sync_age_seconds{pool="outage", pod="c"}', values: 0+60x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceStorageFailed"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceStorageFailed", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCheckpointsFailed
  interval: 1m
  input_series:
  - {series: 'sluice_checkpoints_failed{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_checkpoints_failed{pool="good", pod="b"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCheckpointsFailed"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCheckpointsFailed", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCheckpointsFull
  interval: 1m
  input_series:
  - {series: 'sluice_checkpoints_full{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_checkpoints_full{pool="good", pod="b"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCheckpointsFull"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCheckpointsFull", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceDatabaseNotSynced
  interval: 1m
  input_series:
  - {series: 'sluice_database_sync_age_seconds{pool="bad", pod="a"}', values: 0+60x20}
  - {series: 'sluice_database_sync_age_seconds{pool="bad", pod="b"}', values: 0.5x20}
  - {series: 'sluice_database_sync_age_seconds{pool="failover", pod="c"}', values: 0.5x18 20 80}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceDatabaseNotSynced", alertstate="firing"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceDatabaseNotSynced", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceUsageNotWritten
  interval: 1m
  input_series:
  - {series: 'sluice_database_unwritten_records_total{pool="bad", pod="a"}', values: 0x5 3x15}
  - {series: 'sluice_database_unwritten_records_total{pool="good", pod="b"}', values: 7x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceUsageNotWritten"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceUsageNotWritten", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceGlobalLimitsApart
  interval: 1m
  input_series:
  - {series: 'sluice_database_counting_apart{pool="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_database_counting_apart{pool="good", pod="b"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceGlobalLimitsApart"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceGlobalLimitsApart", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceTableNotLoaded
  interval: 1m
  input_series:
  - {series: 'sluice_table_missing{pool="bad", pod="a", namespace="shop", table="customers"}', values: 1x20}
  - {series: 'sluice_table_missing{pool="bad", pod="b", namespace="shop", table="customers"}', values: 0x20}
  - {series: 'sluice_table_sync_age_seconds{pool="bad", pod="b", namespace="shop", table="customers"}', values: 0+60x20}
  - {series: 'sluice_table_sync_age_seconds{pool="good", pod="c", namespace="shop", table="customers"}', values: 0.5x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceTableNotLoaded"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceTableNotLoaded", alertstate="firing", pool="bad", namespace="shop", table="customers", severity="warning"}', value: 1}]}
- name: SluiceUnknownDomain
  interval: 1m
  input_series:
  - {series: 'sluice_unknown_domain_requests_total{pool="bad"}', values: 0+1x20}
  - {series: 'sluice_unknown_domain_requests_total{pool="good"}', values: 7x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceUnknownDomain"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceUnknownDomain", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCallersRefused
  interval: 1m
  input_series:
  - {series: 'sluice_requests_unauthorized_total{pool="bad", action="refused", reason="forbidden"}', values: 0+1x20}
  - {series: 'sluice_requests_unauthorized_total{pool="baseline", action="allowed", reason="no_credentials"}', values: 0+1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCallersRefused"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCallersRefused", alertstate="firing", pool="bad", reason="forbidden", severity="warning"}', value: 1}]}
- name: SluiceProxyProblem
  interval: 1m
  input_series:
  - {series: 'sluice_proxy_problems_total{pool="default", problem="no_client"}', values: 0+1x20}
  - {series: 'sluice_proxy_problems_total{pool="default", problem="no_path"}', values: 7x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceProxyProblem"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceProxyProblem", alertstate="firing", pool="default", problem="no_client", severity="warning"}', value: 1}]}
- name: SluiceExpressionErrors
  interval: 1m
  input_series:
  - {series: 'sluice_expression_errors_total{pool="bad"}', values: 0+1x20}
  - {series: 'sluice_expression_errors_total{pool="good"}', values: 7x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceExpressionErrors"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceExpressionErrors", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCostsNotCounted
  interval: 1m
  input_series:
  - {series: 'sluice_limit_uncounted_tokens_total{pool="default", namespace="shop", policy="models", limit="bad"}', values: 0+1x20}
  - {series: 'sluice_limit_uncounted_tokens_total{pool="default", namespace="shop", policy="models", limit="good"}', values: 7x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCostsNotCounted"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCostsNotCounted", alertstate="firing", limit="bad", namespace="shop", policy="models", pool="default", severity="warning"}', value: 1}]}
- name: SluiceRequestsUndecided
  interval: 1m
  input_series:
  - {series: 'sluice_extproc_undecided_total{pool="bad", reason="unanswered"}', values: 0x15 60x5}
  - {series: 'sluice_request_duration_seconds_count{pool="bad", frontend="extproc"}', values: 0+1000x20}
  - {series: 'sluice_extproc_undecided_total{pool="large", reason="unanswered"}', values: 0x15 60x5}
  - {series: 'sluice_request_duration_seconds_count{pool="large", frontend="extproc"}', values: 0+100000x20}
  - {series: 'sluice_extproc_undecided_total{pool="good", reason="incomplete"}', values: 0+100x20}
  - {series: 'sluice_request_duration_seconds_count{pool="good", frontend="extproc"}', values: 0+1000x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceRequestsUndecided"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceRequestsUndecided", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceOverload
  interval: 1m
  input_series:
  - {series: 'sluice_requests_refused_total{pool="bad", reason="overload"}', values: 0+1x20}
  - {series: 'sluice_requests_refused_total{pool="good", reason="starting"}', values: 0+1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceOverload"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceOverload", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceSlow
  interval: 1m
  input_series:
  - {series: 'sluice_request_duration_seconds_bucket{pool="bad", le="0.025"}', values: 0+90x20}
  - {series: 'sluice_request_duration_seconds_bucket{pool="bad", le="0.05"}', values: 0+100x20}
  - {series: 'sluice_request_duration_seconds_bucket{pool="bad", le="+Inf"}', values: 0+100x20}
  - {series: 'sluice_request_duration_seconds_bucket{pool="good", le="0.005"}', values: 0+100x20}
  - {series: 'sluice_request_duration_seconds_bucket{pool="good", le="+Inf"}', values: 0+100x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceSlow"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceSlow", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceMemoryFull
  interval: 1m
  input_series:
  - {series: 'sluice_keys_evicted_total{pool="evicts"}', values: 0+1x20}
  - {series: 'sluice_exact_decisions_total{pool="evicts", by="full"}', values: 0x20}
  - {series: 'sluice_keys_evicted_total{pool="denies"}', values: 0x20}
  - {series: 'sluice_exact_decisions_total{pool="denies", by="full"}', values: 0+1x20}
  - {series: 'sluice_keys_evicted_total{pool="good"}', values: 7x20}
  - {series: 'sluice_exact_decisions_total{pool="good", by="lease"}', values: 0+1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (pool) (ALERTS{alertname="SluiceMemoryFull", alertstate="firing"})', exp_samples: [{labels: '{pool="denies"}', value: 1}, {labels: '{pool="evicts"}', value: 1}]}
- name: SluiceLimitFull
  interval: 1m
  input_series:
  - {series: 'sluice_limit_full{namespace="shop", policy="web", limit="bad", pod="a"}', values: 1x20}
  - {series: 'sluice_limit_full{namespace="shop", policy="web", limit="bad", pod="b"}', values: 0x20}
  - {series: 'sluice_limit_full{namespace="shop", policy="web", limit="good", pod="a"}', values: 1x10 0x9}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceLimitFull"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceLimitFull", alertstate="firing", namespace="shop", policy="web", limit="bad", severity="warning"}', value: 1}]}
- name: SluiceQueueDropsRequests, for any reason, but not for a few requests, a short peak or an idle queue
  interval: 1m
  input_series:
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="slow", pod="a", reason="timeout"}', values: 0+60x20}
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="slow", pod="b", reason="caller_gone"}', values: 0+60x20}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="slow", pod="a"}', values: 0+1000x20}
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="stuck", pod="a", reason="full"}', values: 0+5x20}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="stuck", pod="a"}', values: 0x20}
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="good", pod="a", reason="timeout"}', values: 0+105x20}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="good", pod="a"}', values: 0+100x20}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="good", pod="b"}', values: 0+900x20}
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="peak", pod="a", reason="full"}', values: 0x15 0+900x4}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="peak", pod="a"}', values: 0+100x20}
  - {series: 'sluice_queue_dropped_total{namespace="shop", policy="web", limit="idle", pod="a", reason="timeout"}', values: 0x20}
  - {series: 'sluice_queue_wait_seconds_count{namespace="shop", policy="web", limit="idle", pod="a"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (limit) (ALERTS{alertname="SluiceQueueDropsRequests", alertstate="firing"})', exp_samples: [{labels: '{limit="slow"}', value: 1}, {labels: '{limit="stuck"}', value: 1}]}
- name: SluiceLimitExceeded
  interval: 1m
  input_series:
  - {series: 'sluice_limit_over_admitted_tokens_total{namespace="shop", policy="web", limit="bad", pod="a"}', values: 0+20x20}
  - {series: 'sluice_limit_over_admitted_tokens_total{namespace="shop", policy="web", limit="good", pod="a"}', values: 0+15x20}
  - {series: 'sluice_limit_tokens_total{namespace="shop", policy="web", limit="bad", pod="a", outcome="admitted"}', values: 0+1000x20}
  - {series: 'sluice_limit_tokens_total{namespace="shop", policy="web", limit="good", pod="a", outcome="admitted"}', values: 0+1000x20}
  - {series: 'sluice_limit_tokens_total{namespace="shop", policy="web", limit="good", pod="b", outcome="admitted"}', values: 0+1000x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceLimitExceeded"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceLimitExceeded", alertstate="firing", namespace="shop", policy="web", limit="bad", severity="warning"}', value: 1}]}
- name: SluiceEnforcersApart, because one hears no other or only through a third
  interval: 1m
  input_series:
  - {series: 'sluice_build_info{pool="apart", pod="a"}', values: 1x20}
  - {series: 'sluice_build_info{pool="apart", pod="b"}', values: 1x20}
  - {series: 'sluice_peers{pool="apart", pod="a"}', values: 1x20}
  - {series: 'sluice_peers{pool="apart", pod="b"}', values: 0x20}
  - {series: 'sluice_gossip_frames_passed_on_total{pool="indirect", pod="c"}', values: 0+1x20}
  - {series: 'sluice_build_info{pool="good", pod="d"}', values: 1x20}
  - {series: 'sluice_peers{pool="good", pod="d"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'sum by (pool) (ALERTS{alertname="SluiceEnforcersApart", alertstate="firing"})', exp_samples: [{labels: '{pool="apart"}', value: 1}, {labels: '{pool="indirect"}', value: 1}]}
- name: SluiceMinority
  interval: 1m
  input_series:
  - {series: 'sluice_minority{pool="bad"}', values: 1x20}
  - {series: 'sluice_minority{pool="good"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceMinority"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceMinority", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceWrongClock
  interval: 1m
  input_series:
  - {series: 'sluice_wrong_clocks{pool="bad"}', values: 1x20}
  - {series: 'sluice_wrong_clocks{pool="good"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceWrongClock"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceWrongClock", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceMessagesRejected
  interval: 1m
  input_series:
  - {series: 'sluice_gossip_frames_dropped_total{pool="default", reason="forged"}', values: 0+1x20}
  - {series: 'sluice_gossip_frames_dropped_total{pool="default", reason="name_taken"}', values: 0+1x20}
  - {series: 'sluice_gossip_frames_dropped_total{pool="default", reason="queue_full"}', values: 0+1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceMessagesRejected"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceMessagesRejected", alertstate="firing", pool="default", reason="forged", severity="warning"}', value: 1}, {labels: 'ALERTS{alertname="SluiceMessagesRejected", alertstate="firing", pool="default", reason="name_taken", severity="warning"}', value: 1}]}
- name: SluiceOwnerSilent
  interval: 1m
  input_series:
  - {series: 'sluice_exact_silent_peers{pool="bad"}', values: 1x20}
  - {series: 'sluice_exact_silent_peers{pool="good"}', values: 0x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceOwnerSilent"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceOwnerSilent", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceLimitUnavailable
  interval: 1m
  input_series:
  - {series: 'sluice_requests_refused_total{pool="bad", reason="unavailable"}', values: 0+1x20}
  - {series: 'sluice_requests_refused_total{pool="good", reason="unavailable"}', values: 0x10 5x10}
  - {series: 'sluice_requests_refused_total{pool="good", reason="caller_gone"}', values: 0+1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceLimitUnavailable"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceLimitUnavailable", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCertificateExpires, in 13 days and not in 15
  interval: 1m
  input_series:
  - {series: 'sluice_tls_certificate_expiration_timestamp_seconds{pool="bad"}', values: 1123200x20}
  - {series: 'sluice_tls_certificate_expiration_timestamp_seconds{pool="good"}', values: 1296000x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCertificateExpires"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCertificateExpires", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
- name: SluiceCertificateRejected
  interval: 1m
  input_series:
  - {series: 'sluice_tls_last_reload_successful{pool="bad"}', values: 0x20}
  - {series: 'sluice_tls_last_reload_successful{pool="good"}', values: 1x20}
  promql_expr_test:
  - {eval_time: 20m, expr: 'ALERTS{alertname="SluiceCertificateRejected"}', exp_samples: [{labels: 'ALERTS{alertname="SluiceCertificateRejected", alertstate="firing", pool="bad", severity="warning"}', value: 1}]}
