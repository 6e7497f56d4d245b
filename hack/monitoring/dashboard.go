package main

import (
	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
	"github.com/grafana/grafana-foundation-sdk/go/units"
)

// runbookPage has a section for each alert.
const runbookPage = "https://github.com/sluice-dev/sluice/blob/main/docs/runbook.md"

// The grouping and the legend of a query with one line for each limit.
const eachLimit, limitName = "by (namespace, policy, limit)", "{{namespace}}/{{policy}}/{{limit}}"

// newDashboard returns the dashboard. Each row answers the question in its title.
//
//nolint:staticcheck // older versions of Grafana cannot read the successor of this format, dashboardv2
func newDashboard() *dashboard.DashboardBuilder {
	d := dashboard.NewDashboardBuilder("Sluice").
		Uid("sluice").
		Tags([]string{"sluice"}).
		Refresh("30s").
		Time("now-1h", "now").
		Timezone(common.TimeZoneBrowser).
		Tooltip(dashboard.DashboardCursorSyncCrosshair).
		Link(dashboard.NewDashboardLinkBuilder("Runbook").Type(dashboard.DashboardLinkTypeLink).Url(runbookPage).TargetBlank(true)).
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Data source").Type("prometheus")).
		WithVariable(selector("pool", "Pool", "label_values(sluice_build_info, pool)")).
		WithVariable(selector("namespace", "Namespace of the policy", "label_values(sluice_limit_tokens_total, namespace)"))

	d.WithRow(dashboard.NewRowBuilder("Is the pool healthy?")).
		WithPanel(number("Firing alerts", "The runbook says what to do about each.",
			`count(ALERTS{alertname=~"Sluice.+", alertstate="firing"}) or vector(0)`).Thresholds(bad(1))).
		WithPanel(number("Ready enforcers", "",
			`sum(sluice_pool_enforcers{pool=~"$pool"})`).Thresholds(good(1))).
		WithPanel(number("Enforcers behind", "They do not run the newest policies, or do not answer the manager.",
			`sum(sluice_pool_enforcers{pool=~"$pool", state!="programmed"})`).Thresholds(bad(1))).
		WithPanel(number("Policies in force", "Without any, all requests pass.",
			`sum(max by (pool) (sluice_policies{pool=~"$pool"}))`).Thresholds(good(1))).
		WithPanel(number("Policies not accepted", "kubectl get rlp -A names them.",
			`sum(sluice_pool_policies{pool=~"$pool", reason!="Accepted"}) or vector(0)`).Thresholds(bad(1))).
		WithPanel(number("Memory for counters", "Used part of maxKeys in the fullest enforcer.",
			`max(sluice_keys{pool=~"$pool"} / sluice_keys_max{pool=~"$pool"})`).Unit(units.PercentUnit).Thresholds(bad(0.9))).
		WithPanel(graph("Calls", "Calls of proxies, by outcome. not_limited: no limit applies.", units.RequestsPerSecond,
			query(`sum by (outcome) (rate(sluice_request_duration_seconds_count{pool=~"$pool"}[$__rate_interval]))`, "{{outcome}}"))).
		WithPanel(graph("Calls that may not be limited as intended", "The log of the enforcers names the proxy, the domain or the policy.", units.RequestsPerSecond,
			query(`sum(rate(sluice_unknown_domain_requests_total{pool=~"$pool"}[$__rate_interval]))`, "unknown domain"),
			query(`sum by (problem) (rate(sluice_proxy_problems_total{pool=~"$pool"}[$__rate_interval]))`, "proxy: {{problem}}"),
			query(`sum by (reason) (rate(sluice_requests_refused_total{pool=~"$pool"}[$__rate_interval]))`, "refused: {{reason}}"),
			query(`sum by (reason) (rate(sluice_extproc_undecided_total{pool=~"$pool", reason!="incomplete"}[$__rate_interval]))`, "ext_proc: {{reason}}"),
			query(`sum(rate(sluice_expression_errors_total{pool=~"$pool"}[$__rate_interval]))`, "expression errors")))

	d.WithRow(dashboard.NewRowBuilder("Which policies limit?")).
		WithPanel(graph("Denied calls", "The ten limits that deny most. Limits in mode Shadow deny nothing.", units.RequestsPerSecond,
			query(`topk(10, sum `+eachLimit+` (rate(sluice_policy_calls_total{pool=~"$pool", namespace=~"$namespace", mode="Enforce", outcome="limited"}[$__rate_interval])) > 0)`, limitName))).
		WithPanel(graph("Calls that trials would deny", "The ten limits in mode Shadow that would deny most.", units.RequestsPerSecond,
			query(`topk(10, sum `+eachLimit+` (rate(sluice_policy_calls_total{pool=~"$pool", namespace=~"$namespace", mode="Shadow", outcome="limited"}[$__rate_interval])) > 0)`, limitName))).
		WithPanel(graph("Admitted calls", "The ten policies that admit most.", units.RequestsPerSecond,
			query(`topk(10, sum by (namespace, policy) (rate(sluice_policy_calls_total{pool=~"$pool", namespace=~"$namespace", mode="Enforce", outcome="admitted"}[$__rate_interval])) > 0)`, "{{namespace}}/{{policy}}"))).
		WithPanel(graph("Admitted tokens", "The ten limits of which clients use most. A call takes one token of each limit, unless the limit has a cost.", tokensPerSecond,
			query(`topk(10, sum `+eachLimit+` (rate(sluice_limit_tokens_total{pool=~"$pool", namespace=~"$namespace", outcome="admitted"}[$__rate_interval])) > 0)`, limitName))).
		WithPanel(graph("Open holds", "Reservations of tokens that are neither settled nor expired.", units.Short,
			query(`sum by (pool) (sluice_holds_open{pool=~"$pool"})`, "{{pool}}"))).
		WithPanel(graph("Expired and refused holds", "expired: the caller did not settle in time. refused: there was no memory for the hold.", units.OpsPerSecond,
			query(`sum(rate(sluice_holds_expired_total{pool=~"$pool"}[$__rate_interval]))`, "expired"),
			query(`sum(rate(sluice_holds_refused_total{pool=~"$pool"}[$__rate_interval]))`, "refused")))

	d.WithRow(dashboard.NewRowBuilder("How long do proxies wait?")).
		WithPanel(graph("Time to answer", "By front end: rls is the rate limit service of Envoy. Envoy waits 20 ms by default.", units.Seconds,
			query(`histogram_quantile(0.99, sum by (frontend, le) (rate(sluice_request_duration_seconds_bucket{pool=~"$pool"}[$__rate_interval])))`, "{{frontend}} p99"),
			query(`histogram_quantile(0.5, sum by (frontend, le) (rate(sluice_request_duration_seconds_bucket{pool=~"$pool"}[$__rate_interval])))`, "{{frontend}} p50"))).
		WithPanel(graph("Decisions of Exact limits", "owner and lease: decided without waiting. late: denied, because the owner did not answer in time.", units.OpsPerSecond,
			query(`sum by (by) (rate(sluice_exact_decisions_total{pool=~"$pool"}[$__rate_interval]))`, "{{by}}")))

	d.WithRow(dashboard.NewRowBuilder("Do the enforcers count together?")).
		WithPanel(graph("Admitted above the limit", "Part of the admitted tokens. As many are denied afterwards.", units.PercentUnit,
			query(`topk(10, sum `+eachLimit+` (rate(sluice_limit_over_admitted_tokens_total{pool=~"$pool", namespace=~"$namespace"}[$__rate_interval]))
  / sum `+eachLimit+` (rate(sluice_limit_tokens_total{pool=~"$pool", namespace=~"$namespace", outcome="admitted"}[$__rate_interval])) >= 0)`, limitName))).
		WithPanel(graph("Peers", "How many other enforcers each one hears. All lines should be equal.", units.Short,
			query(`sluice_peers{pool=~"$pool"}`, "{{pod}} {{instance}}"))).
		WithPanel(graph("Messages between enforcers", "Sent by all enforcers.", units.BytesPerSecondSI,
			query(`sum by (pool) (rate(sluice_gossip_bytes_total{pool=~"$pool", direction="sent"}[$__rate_interval]))`, "{{pool}}"))).
		WithPanel(graph("Dropped messages", "A few are normal when enforcers start or stop.", units.OpsPerSecond,
			query(`sum by (reason) (rate(sluice_gossip_frames_dropped_total{pool=~"$pool"}[$__rate_interval])) > 0`, "{{reason}}")))
	return withDatabase(withQueues(d))
}

// withQueues adds the row for limits with wait.
//
//nolint:staticcheck // as for newDashboard
func withQueues(d *dashboard.DashboardBuilder) *dashboard.DashboardBuilder {
	const selected = `{pool=~"$pool", namespace=~"$namespace"}`
	return d.WithRow(dashboard.NewRowBuilder("Do requests wait their turn?")).
		WithPanel(graph("Waiting requests", "The ten longest queues. Empty without a limit with wait.", units.Short,
			query(`topk(10, sum `+eachLimit+` (sluice_queue_requests`+selected+`))`, limitName))).
		WithPanel(graph("Time in the queue", "The 99th percentile of the requests that waited and were served.", units.Seconds,
			query(`topk(10, histogram_quantile(0.99, sum by (namespace, policy, limit, le) (rate(sluice_queue_wait_seconds_bucket`+selected+`[$__rate_interval]))) > 0)`, limitName))).
		WithPanel(graph("Dropped requests", "timeout and full: the backend is too small, or a client floods it. caller_gone: callers give up first.", units.RequestsPerSecond,
			query(`topk(10, sum by (namespace, policy, limit, reason) (rate(sluice_queue_dropped_total`+selected+`[$__rate_interval])) > 0)`, limitName+" {{reason}}"))).
		WithPanel(graph("Requests that could not wait", "Their callers declared no time to wait. The status of the policy has the remedies.", units.RequestsPerSecond,
			query(`topk(10, sum `+eachLimit+` (rate(sluice_queue_could_not_wait_total`+selected+`[$__rate_interval])) > 0)`, limitName)))
}

// withDatabase adds the row for pools with PostgreSQL.
//
//nolint:staticcheck // as for newDashboard
func withDatabase(d *dashboard.DashboardBuilder) *dashboard.DashboardBuilder {
	return d.WithRow(dashboard.NewRowBuilder("Do the enforcers sync with PostgreSQL?")).
		WithPanel(graph("Age of the last sync", "The oldest of each pool. It is usually below 2 s. Empty without a database.", units.Seconds,
			query(`max by (pool) (sluice_database_sync_age_seconds{pool=~"$pool"})`, "{{pool}}"))).
		WithPanel(graph("Rows of usage records", "unwritten: records that have lost rows which the database may lack.", units.RowsPerSecond,
			query(`sum by (direction) (rate(sluice_database_rows_total{pool=~"$pool"}[$__rate_interval]))`, "{{direction}}"),
			query(`sum(rate(sluice_database_unwritten_records_total{pool=~"$pool"}[$__rate_interval]))`, "unwritten")))
}

// tokensPerSecond is a unit that Grafana does not have.
const tokensPerSecond = "suffix:tokens/s"

// source refers to the data source that the reader selects.
var source = common.DataSourceRef{Type: cog.ToPtr("prometheus"), Uid: cog.ToPtr("$datasource")}

// selector returns a variable with all values of a label. The choice "All" also matches series
// without the label, because a Prometheus without the operator may not add the label pool.
func selector(name, label, values string) *dashboard.QueryVariableBuilder {
	return dashboard.NewQueryVariableBuilder(name).
		Label(label).
		Datasource(source).
		Query(dashboard.StringOrMap{String: &values}).
		Refresh(dashboard.VariableRefreshOnTimeRangeChanged).
		Sort(dashboard.VariableSortAlphabeticalAsc).
		Multi(true).IncludeAll(true).AllValue(".*").
		Current(dashboard.VariableOption{
			Text:  dashboard.StringOrArrayOfString{ArrayOfString: []string{"All"}},
			Value: dashboard.StringOrArrayOfString{ArrayOfString: []string{"$__all"}},
		})
}

func query(expr, legend string) *prometheus.DataqueryBuilder {
	return prometheus.NewDataqueryBuilder().Expr(expr).LegendFormat(legend).Datasource(source)
}

// number returns a panel with the newest value of a query. Six fit in a line.
func number(title, description, expr string) *stat.PanelBuilder {
	return stat.NewPanelBuilder().
		Title(title).Description(description).Datasource(source).
		Span(4).Height(4).
		GraphMode(common.BigValueGraphModeNone).
		ReduceOptions(common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"})).
		WithTarget(query(expr, "").RefId("A"))
}

// graph returns a panel with lines over time. Two fit in a line.
func graph(title, description, unit string, queries ...*prometheus.DataqueryBuilder) *timeseries.PanelBuilder {
	p := timeseries.NewPanelBuilder().
		Title(title).Description(description).Datasource(source).
		Span(12).Height(8).
		Unit(unit).Min(0).
		Tooltip(common.NewVizTooltipOptionsBuilder().Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending))
	for i, q := range queries {
		p.WithTarget(q.RefId(string(rune('A' + i))))
	}
	return p
}

// bad returns the colors of a number that should be below a value.
func bad(from float64) *dashboard.ThresholdsConfigBuilder { return colors("green", from, "red") }

// good returns the colors of a number that should be at least a value.
func good(from float64) *dashboard.ThresholdsConfigBuilder { return colors("red", from, "green") }

func colors(below string, value float64, from string) *dashboard.ThresholdsConfigBuilder {
	return dashboard.NewThresholdsConfigBuilder().
		Mode(dashboard.ThresholdsModeAbsolute).
		Steps([]dashboard.Threshold{{Color: below}, {Value: &value, Color: from}})
}
