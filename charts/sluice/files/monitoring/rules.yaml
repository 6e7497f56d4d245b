# Alerts for the Prometheus operator. docs/runbook.md has a section for each.
#
# Counters of mistakes are compared with 0 for 10 minutes, with a rate over 5 minutes: a single
# request raises no alert, and a mistake that lasts does.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: sluice, namespace: sluice-system}
spec:
  groups:
  - name: sluice
    rules:
    # Does anything limit?
    - alert: SluiceNoEnforcer
      expr: absent(sluice_build_info) or sum by (pool) (sluice_pool_enforcers) == 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: No enforcer is ready{{ with $labels.pool }} in pool {{ . }}{{ end }}
        description: Requests pass without limits, or fail, as the proxies are configured.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicenoenforcer
    - alert: SluicePoliciesGone
      expr: max by (pool) (sluice_policies) == 0 and max by (pool) (max_over_time(sluice_policies[6h])) > 0
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: Pool {{ $labels.pool }} has lost all its policies
        description: It had policies in the last 6 hours. Now all requests pass without limits.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicepoliciesgone
    - alert: SluiceLimitsPaused
      expr: max by (pool) (sluice_limits_paused) == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: The limits of pool {{ $labels.pool }} are paused
        description: Requests pass without limits until somebody turns them on again.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicelimitspaused
    - alert: SluiceCountsLost
      expr: max by (pool) (sluice_pool_counts_lost) == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: Pool {{ $labels.pool }} has lost some or all of its counts, so quotas and bans may have been reset
        description: The pool's warning CountsLost has the cause. Restore a backup with kubectl sluice restore.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecountslost
    - alert: SluiceManagerDown
      expr: absent(sluice_pool_enforcers) # the manager that works exports it; others wait
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: No manager works
        description: Enforcers go on limiting. Changes of policies and pools wait.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicemanagerdown

    # Are the policies in force?
    - alert: SluicePolicyNotAccepted
      expr: sum by (pool, reason) (sluice_pool_policies{reason!="Accepted"}) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} policies of pool {{ $labels.pool }} are not accepted: {{ $labels.reason }}"
        description: The newest version of these policies is not in force.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicepolicynotaccepted
    - alert: SluicePoliciesOutdated
      expr: |
        sum by (pool) (sluice_pool_enforcers{state!="programmed"}) > 0
          or count by (pool) (sluice_policies_last_reload_successful == 0)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} do not run the newest policies"
        description: They go on with older ones, or do not answer the manager.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicepoliciesoutdated
    - alert: SluiceAPIServerLost
      expr: count by (pool) (sluice_api_server_lost == 1)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} cannot watch the API server"
        description: They go on limiting. Changes of policies and peers wait.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceapiserverlost
    - alert: SluiceJournalFailed
      expr: count by (pool) (sluice_journal_failed == 1)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} cannot write their journal"
        description: If they restart while the API server is down, they have old policies or none.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicejournalfailed
    - alert: SluiceStorageFailed
      expr: count by (pool) (sluice_storage_failed == 1 unless sluice_database_sync_age_seconds > 10) # see the next alert
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} cannot store their counts"
        description: If all enforcers of the pool stop, clients get back what they have used since.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicestoragefailed
    - alert: SluiceCheckpointsFailed
      expr: count by (pool) (sluice_checkpoints_failed == 1)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} cannot save their usage in Secrets"
        description: If all enforcers stop, clients get back what they have used since. Remove the cause, or give the pool volumes.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecheckpointsfailed
    - alert: SluiceCheckpointsFull
      expr: max by (pool) (sluice_checkpoints_full) == 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: The Secrets of pool {{ $labels.pool }} have no room for all its usage
        description: If all enforcers stop, the clients that have used least get their usage back. Give the pool volumes.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecheckpointsfull
    - alert: SluiceDatabaseNotSynced
      expr: max by (pool) (sluice_database_sync_age_seconds) > 10
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: An enforcer of pool {{ $labels.pool }} has not synced with PostgreSQL for {{ $value | humanizeDuration }}
        description: Enforcers go on limiting. Their newest counts are only in memory, and Global limits miss the usage at other pools.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicedatabasenotsynced
    - alert: SluiceUsageNotWritten
      expr: sum by (pool) (increase(sluice_database_unwritten_records_total[1h])) > 0
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: Pool {{ $labels.pool }} has dropped usage that PostgreSQL may lack
        description: The view sluice.usage may show too little for some clients.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceusagenotwritten
    - alert: SluiceGlobalLimitsApart
      expr: max by (pool) (sluice_database_counting_apart) == 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: Pool {{ $labels.pool }} counts its Global limits apart from the other pools
        description: Clients can use their Global quotas once in this pool, and once in the others.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicegloballimitsapart
    - alert: SluiceTableNotLoaded
      expr: count by (pool, namespace, table) (sluice_table_missing == 1 or sluice_table_sync_age_seconds > 60)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} lack the current rows of table {{ $labels.namespace }}/{{ $labels.table }}"
        description: With old rows, new customers are unknown. Without rows, the limits that read the table are not checked.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicetablenotloaded

    # Do proxies and policies fit together?
    - alert: SluiceUnknownDomain
      expr: sum by (pool) (rate(sluice_unknown_domain_requests_total[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: A proxy asks pool {{ $labels.pool }} for a domain without a policy
        description: "{{ $value | humanize }} requests a second pass without limits."
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceunknowndomain
    - alert: SluiceCallersRefused
      expr: sum by (pool, reason) (rate(sluice_requests_unauthorized_total{action="refused"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Pool {{ $labels.pool }} refuses callers: {{ $labels.reason }}"
        description: Their requests fail, or pass without limits if the proxy fails open.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecallersrefused
    - alert: SluiceProxyProblem
      expr: sum by (pool, problem) (rate(sluice_proxy_problems_total[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "A proxy of pool {{ $labels.pool }} needs another configuration: {{ $labels.problem }}"
        description: "{{ $value | humanize }} requests a second may not be limited as intended."
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceproxyproblem
    - alert: SluiceExpressionErrors
      expr: sum by (pool) (rate(sluice_expression_errors_total[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: An expression of a policy in pool {{ $labels.pool }} fails for some requests
        description: The limit still applies to them, but perhaps with another key or cost.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceexpressionerrors
    - alert: SluiceCostsNotCounted
      expr: sum by (pool, namespace, policy, limit) (rate(sluice_limit_uncounted_tokens_total[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Limit {{ $labels.namespace }}/{{ $labels.policy }}/{{ $labels.limit }} does not count the cost of some work"
        description: Its callers send costs after the work, and the limit denies some of them.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecostsnotcounted

    # Is the pool large enough?
    - alert: SluiceRequestsUndecided # some clients always leave just while Envoy waits
      expr: |
        sum by (pool) (increase(sluice_extproc_undecided_total{reason!="incomplete"}[10m]))
          > 10 + sum by (pool) (increase(sluice_request_duration_seconds_count{frontend="extproc"}[10m])) / 1000
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: Envoy gives up on pool {{ $labels.pool }} before it has a decision
        description: In ten minutes, {{ $value | humanize }} requests got no decision. If Envoy fails open, they may have passed unchecked.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicerequestsundecided
    - alert: SluiceOverload
      expr: sum by (pool) (rate(sluice_requests_refused_total{reason="overload"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: The enforcers of pool {{ $labels.pool }} are overloaded
        description: They refuse {{ $value | humanize }} calls a second.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceoverload
    - alert: SluiceSlow
      expr: histogram_quantile(0.99, sum by (pool, le) (rate(sluice_request_duration_seconds_bucket[5m]))) > 0.02
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: One of 100 answers of pool {{ $labels.pool }} takes longer than {{ $value | humanizeDuration }}
        description: Envoy waits 20 ms by default. Then the request passes without limits, or fails.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceslow
    - alert: SluiceMemoryFull
      expr: |
        sum by (pool) (rate(sluice_keys_evicted_total[5m]))
          + sum by (pool) (rate(sluice_exact_decisions_total{by="full"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: Pool {{ $labels.pool }} has more clients than room for their counters
        description: Enforcers forget the usage of some clients, and deny new clients of Exact limits.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicememoryfull
    - alert: SluiceLimitFull
      expr: max by (pool, namespace, policy, limit) (sluice_limit_full) == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: Limit {{ $labels.limit }} of {{ $labels.namespace }}/{{ $labels.policy }} has no room for more clients or holds
        description: >-
          The limit forgets the usage of some clients, or denies their requests.
          If crawlers fill it, see https://github.com/sluice-dev/sluice/blob/main/docs/cookbook.md#a-swarm-of-crawlers
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicelimitfull
    - alert: SluiceQueueDropsRequests # the histogram counts the requests that got their turn
      expr: |
        sum by (pool, namespace, policy, limit) (rate(sluice_queue_dropped_total[5m])) / (
          sum by (pool, namespace, policy, limit) (rate(sluice_queue_dropped_total[5m]))
            + sum by (pool, namespace, policy, limit) (rate(sluice_queue_wait_seconds_count[5m]))) > 0.1
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: The queue of {{ $labels.namespace }}/{{ $labels.policy }}/{{ $labels.limit }} drops {{ $value | humanizePercentage }} of its requests
        description: They time out, find the queue full, or their callers leave before the response.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicequeuedropsrequests

    # Do the enforcers count together?
    - alert: SluiceLimitExceeded
      expr: |
        sum by (pool, namespace, policy, limit) (rate(sluice_limit_over_admitted_tokens_total[5m]))
          / sum by (pool, namespace, policy, limit) (rate(sluice_limit_tokens_total{outcome="admitted"}[5m])) > 0.01
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: The limit {{ $labels.namespace }}/{{ $labels.policy }}/{{ $labels.limit }} was exceeded by {{ $value | humanizePercentage }}
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicelimitexceeded
    - alert: SluiceEnforcersApart
      expr: |
        count by (pool) (sluice_build_info) - 1 - min by (pool) (sluice_peers) > 0
          or sum by (pool) (rate(sluice_gossip_frames_passed_on_total[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: Some enforcers of pool {{ $labels.pool }} do not reach each other
        description: Clients may get more or less than their limits.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceenforcersapart
    - alert: SluiceMinority
      expr: count by (pool) (sluice_minority == 1)
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} reach at most half of the pool"
        description: They stay ready, but onUnreachable decides for Exact and inFlight limits.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceminority
    - alert: SluiceWrongClock
      expr: max by (pool) (sluice_wrong_clocks) > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: The clocks of {{ $value }} enforcers differ from the time of pool {{ $labels.pool }}
        description: An enforcer with such a clock cannot join, so a rollout may be stuck.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicewrongclock
    - alert: SluiceMessagesRejected
      expr: |
        sum by (pool, reason) (rate(
          sluice_gossip_frames_dropped_total{reason=~"forged|garbled|name_taken|no_key|other_version|stranger|unsealed"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "Enforcers of pool {{ $labels.pool }} reject messages: {{ $labels.reason }}"
        description: They do not count together with the sender.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicemessagesrejected
    - alert: SluiceOwnerSilent
      expr: max by (pool) (sluice_exact_silent_peers) > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: An enforcer of pool {{ $labels.pool }} does not answer for the counters that it owns
        description: For their clients, onUnreachable of Exact limits decides.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluiceownersilent
    - alert: SluiceLimitUnavailable
      expr: sum by (pool) (rate(sluice_requests_refused_total{reason="unavailable"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: Pool {{ $labels.pool }} denies requests because it cannot check their limits
        description: "{{ $value | humanize }} requests a second are denied, although their clients may have quota left."
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicelimitunavailable

    # Are the certificates valid?
    - alert: SluiceCertificateExpires
      expr: min by (pool) (sluice_tls_certificate_expiration_timestamp_seconds) - time() < 14 * 86400
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: The certificate of pool {{ $labels.pool }} expires in {{ $value | humanizeDuration }}
        description: Afterwards proxies and the manager cannot call its enforcers.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecertificateexpires
    - alert: SluiceCertificateRejected
      expr: count by (pool) (sluice_tls_last_reload_successful == 0)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} enforcers of pool {{ $labels.pool }} cannot use the renewed certificate"
        description: They go on with the previous one until it expires.
        runbook_url: https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md#sluicecertificaterejected
