package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// benchPolicies have limits that deny no request.
const benchPolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: shop, namespace: shop}
spec:
  domain: shop
  limits:
  - {name: module, key: [source.address], rate: {requests: 1000000, per: 1s}}
  - {name: grpc, key: ["descriptor['remote_address']"], rate: {requests: 1000000, per: 1s}}
`

// variant is an Envoy with one kind of limit, and what it took.
type variant struct {
	name    string
	filters []object
	*member

	latencies []time.Duration // at 500 requests a second
	rates     []float64       // requests a second with 16 connections
	cpu       []float64       // microseconds for each of these requests
}

// bench compares Envoy without a limit, with its own, with a call over gRPC and with the module. The
// variants take turns, so that other load on the machine affects all of them.
func (s *stage) bench() error {
	if _, err := exec.LookPath("h2load"); err != nil {
		return errors.New("h2load is missing: install Debian's package nghttp2-client")
	}
	path, err := s.write("policies.yaml", []byte(benchPolicies))
	if err != nil {
		return err
	}
	enforcer, err := s.startEnforcer(path)
	if err != nil {
		return err
	}
	app, err := s.startBenchApplication()
	if err != nil {
		return err
	}
	for _, workers := range s.opts.workers {
		local := &variant{name: "Envoy's `local_ratelimit`", filters: []object{localLimit()}}
		variants := []*variant{
			{name: "no limit"},
			local,
			{name: "Sluice, gRPC", filters: []object{grpcLimit()}},
			{name: "Sluice, module", filters: []object{module(object{"domain": "shop", "policies": path, "gossipListen": "127.0.0.1:0"})}},
		}
		for _, v := range variants {
			if err := s.startVariant(v, workers, app, enforcer.RLS); err != nil {
				return err
			}
		}
		for round := range s.opts.rounds {
			if round%10 == 0 {
				fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, s.opts.rounds)
			}
			for i := range variants { // each round begins with another one
				if err := s.measure(variants[(i+round)%len(variants)], enforcer.Program); err != nil {
					return err
				}
			}
		}
		if err := printBench(workers, variants, local); err != nil {
			return err
		}
		for _, v := range variants {
			program.Stop(v.Program)
		}
	}
	return nil
}

// startBenchApplication starts an Envoy that answers each request itself, because it is fast.
func (s *stage) startBenchApplication() (address string, err error) {
	m, err := s.newMember()
	if err != nil {
		return "", err
	}
	direct := []object{{"match": object{"prefix": "/"}, "direct_response": object{"status": 200, "body": object{"inline_string": "ok\n"}}}}
	l := listener(m.traffic, object{"routes": direct})
	return m.traffic, s.startEnvoy("application", m, bootstrap(m.admin, []object{l}), "--use-dynamic-base-id", "--concurrency", "1")
}

func (s *stage) startVariant(v *variant, workers int, app, rls string) (err error) {
	if v.member, err = s.newMember(); err != nil {
		return err
	}
	host := object{"rate_limits": []object{{"actions": []object{{"remote_address": object{}}}}}}
	config := bootstrap(v.admin, []object{listener(v.traffic, host, v.filters...)}, cluster("app", app, false), cluster("sluice", rls, true))
	name := strings.NewReplacer(" ", "-", "`", "", "'", "", ",", "").Replace(v.name) + "-" + strconv.Itoa(workers)
	if err := s.startEnvoy(name, v.member, config, "--use-dynamic-base-id", "--concurrency", strconv.Itoa(workers)); err != nil {
		return err
	}
	_, _, err = s.h2load(v, "-n", "5000", "-c", "16") // warms up
	return err
}

func localLimit() object {
	always := object{"default_value": object{"numerator": 100}}
	return object{"name": "local", "typed_config": object{
		"@type": filters + "http.local_ratelimit.v3.LocalRateLimit", "stat_prefix": "local",
		"token_bucket":   object{"max_tokens": 1000000, "tokens_per_fill": 1000000, "fill_interval": "1s"},
		"filter_enabled": always, "filter_enforced": always,
	}}
}

func grpcLimit() object {
	return object{"name": "grpc", "typed_config": object{
		"@type": filters + "http.ratelimit.v3.RateLimit", "domain": "shop", "timeout": "0.2s",
		"rate_limit_service": object{"transport_api_version": "V3", "grpc_service": object{"envoy_grpc": object{"cluster_name": "sluice"}}},
	}}
}

// measure measures one variant for half a second at a moderate and at the highest rate.
func (s *stage) measure(v *variant, enforcer *program.Program) error {
	// Ten connections begin 2 ms apart, with a request every 20 ms each.
	_, latencies, err := s.h2load(v, "-n", "250", "-c", "10", "--rps", "50", "-r", "1", "--rate-period=2ms")
	if err != nil {
		return err
	}
	v.latencies = append(v.latencies, latencies...)
	before, err := cpuOf(v.Program, enforcer)
	if err != nil {
		return err
	}
	const requests = 4000
	rate, _, err := s.h2load(v, "-n", strconv.Itoa(requests), "-c", "16")
	if err != nil {
		return err
	}
	after, err := cpuOf(v.Program, enforcer)
	v.rates = append(v.rates, rate)
	v.cpu = append(v.cpu, float64((after-before).Microseconds())/requests)
	return err
}

var perSecondText = regexp.MustCompile(`([\d.]+) req/s`)

// h2load sends requests with HTTP/1.1. It returns the requests a second, and how long each one took.
func (s *stage) h2load(v *variant, flags ...string) (rate float64, latencies []time.Duration, err error) {
	dir, err := os.MkdirTemp("", "h2load-") // not the folder of the policies, whose changes enforcers follow
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover temporary folder does no harm
	path := filepath.Join(dir, "requests")
	out, err := exec.CommandContext(s.Context, "h2load", append(flags, "--h1", "--log-file="+path, "http://"+v.traffic+"/")...).CombinedOutput()
	text := perSecondText.FindSubmatch(out)
	if err != nil || text == nil {
		return 0, nil, fmt.Errorf("h2load: %w\n%s", cmp.Or(err, errors.New("it prints no rate")), out)
	}
	file, err := os.Open(path)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = file.Close() }() // only read
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var start, status, micros int64
		if _, err := fmt.Sscan(lines.Text(), &start, &status, &micros); err != nil || status != http.StatusOK {
			return 0, nil, fmt.Errorf("%s gives the result %q", v.name, lines.Text())
		}
		latencies = append(latencies, time.Duration(micros)*time.Microsecond)
	}
	rate, err = strconv.ParseFloat(string(text[1]), 64)
	return rate, latencies, err
}

// cpuOf returns the processor time of programs.
func cpuOf(all ...*program.Program) (total time.Duration, err error) {
	for _, p := range all {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.PID()))
		if err != nil {
			return 0, err
		}
		for _, path := range threads {
			text, err := os.ReadFile(path)
			if err != nil { // the thread has ended
				continue
			}
			var nanos int64
			if _, err := fmt.Sscan(string(text), &nanos); err != nil {
				return 0, fmt.Errorf("%s: %w", path, err)
			}
			total += time.Duration(nanos)
		}
	}
	return total, nil
}

func quantile[T cmp.Ordered](all []T, q float64) T {
	sorted := slices.Sorted(slices.Values(all))
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))]
}

// percentOf returns the rate of v in percent of another one. It compares within each round, because the
// speed of a shared machine changes between rounds.
func (v *variant) percentOf(other *variant) float64 {
	percents := make([]float64, len(v.rates))
	for round, rate := range v.rates {
		percents[round] = 100 * rate / other.rates[round]
	}
	return quantile(percents, .5)
}

// printBench prints the medians as a table in Markdown.
func printBench(workers int, variants []*variant, local *variant) error {
	fmt.Printf("\nEnvoy with %d worker threads\n\n", workers)
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 1, ' ', 0)
	fmt.Fprint(t, "| limit\t| latency at 500/s, p50\t| p99\t| requests/s, 16 connections\t| of `local_ratelimit`\t| CPU of a request\t| memory\t|\n|---\t|---\t|---\t|---\t|---\t|---\t|---\t|\n")
	for _, v := range variants {
		memory, err := residentMB(v.PID())
		if err != nil {
			return err
		}
		fmt.Fprintf(t, "| %s\t| %.2f ms\t| %.1f ms\t| %.0f\t| %.1f %%\t| %.0f µs\t| %.0f MB\t|\n", v.name,
			quantile(v.latencies, .5).Seconds()*1000, quantile(v.latencies, .99).Seconds()*1000,
			quantile(v.rates, .5), v.percentOf(local), quantile(v.cpu, .5), memory)
	}
	return t.Flush()
}
