package main

import "slices"

// workload is a row of the part together. Without rate and saturated, the pools are idle.
type workload struct {
	name    string
	quota   quota
	volumes bool

	clients   int
	rate      float64 // calls of forward auth a second, for each candidate
	saturated bool    // by the closed loop, over gRPC
	flood     bool    // most calls are denied
	visits    int     // calls of each client before the warm-up, at one enforcer after another
	long      bool    // lasts twice as long, so that the garbage reaches its peak

	cpu, latency, memory goal // for the ratios to the earlier release
}

func (w workload) idle() bool { return w.rate == 0 && !w.saturated }

const apiKey = "request.headers['x-api-key']"

var (
	// readmeQuota is the first policy of the README, which is a small limit.
	readmeQuota = quota{requests: 10, per: "1s", burst: 10, key: apiKey, when: "'x-api-key' in request.headers"}

	// hundredQuota is the fastest rate whose clients get no forecast before they are denied.
	hundredQuota      = quota{requests: 100, per: "1s", burst: 100, key: apiKey}
	exactHundredQuota = quota{requests: 100, per: "1s", burst: 100, sharing: exactSharing, key: apiKey}

	exactPlanQuota = quota{requests: 100_000, per: "Month", algorithm: "FixedWindow", sharing: exactSharing, key: apiKey}
)

// usualWorkloads run by default.
var usualWorkloads = []workload{
	{name: "readme-100", quota: readmeQuota, clients: 1000, rate: 100, cpu: readmeAt100Goal, latency: latencyGoal},
	{name: "readme-700", quota: readmeQuota, clients: 1000, rate: 700, cpu: readmeAt700Goal, latency: latencyGoal},
	{name: "exact-100", quota: exactPlanQuota, clients: 1000, rate: 100, cpu: exactAt100Goal},
	{name: "steady", quota: hundredQuota, clients: 10, rate: 700, cpu: hundredGoal},
	{name: "steady-exact", quota: exactHundredQuota, clients: 10, rate: 700, cpu: hundredGoal},
	{name: "flood", quota: hundredQuota, clients: 2, rate: 1000, flood: true, cpu: hundredGoal},
	{name: "flood-exact", quota: exactHundredQuota, clients: 2, rate: 1000, flood: true, cpu: hundredGoal},
	{name: "idle", quota: readmeQuota, cpu: idleRatioGoal},
	{name: "idle-volumes", quota: monthlyQuota, volumes: true, cpu: idleVolumesGoal},
	{name: "memory", quota: readmeQuota, clients: manyClients, rate: 700, long: true, memory: peakMemoryGoal},
	{name: "saturated", quota: farQuota, clients: manyClients, saturated: true, cpu: saturationGoal},
	{name: "saturated-quota", quota: monthlyQuota, clients: manyClients, saturated: true, visits: 1, cpu: saturationGoal},
	{name: "saturated-exact", quota: monthlyQuota.shared("", exactSharing), clients: manyClients, saturated: true, visits: poolSize + 1, cpu: saturationGoal},
}

// workloads adds a row that takes minutes to prepare.
var workloads = slices.Concat(usualWorkloads, []workload{
	{name: "million", quota: monthlyQuota, clients: 1_000_000, saturated: true, visits: 1, long: true, cpu: saturationGoal},
})

func namesOf(all []workload) (names []string) {
	for _, w := range all {
		names = append(names, w.name)
	}
	return names
}
