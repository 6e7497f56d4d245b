package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/testkit/netns"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/test/podspec"
)

// The pool's Service.
const (
	serviceHTTP = netns.ServiceIP + ":8080"
	serviceRLS  = netns.ServiceIP + ":8081"
)

// The limits of the rows. No flood lasts long enough to refill a token of the quota.
const (
	floodQuota = 100
	floodRate  = 10 // a second, and the burst; as in the README
	floodWait  = 5 * time.Second

	quotaLimit = `  - name: quota
    when: ["request.headers['x-api-key'] != 'fast'"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 100, per: 720h}
`
	queueLimit = `  - name: queue
    key: ["request.headers['x-api-key']"]
    when: ["request.headers['x-api-key'] != 'spent'"]
    rate: {requests: 10, per: 1s}
    sharing: Exact
    wait: {upTo: 5s}
`
	slotsLimit = `  - name: slots
    key: ["descriptor['customer']"]
    inFlight: {requests: 100, timeout: 10m, slot: "descriptor['request_id']"}
`
	dropInRules = "domain: " + descriptorDomain + "\ndescriptors: [{key: api_key, rate_limit: {unit: year, requests_per_unit: 100}}]\n"
)

// bound returns how many requests of the fast client may pass in some time, according to docs/guarantees.md.
func (r *row) bound(elapsed time.Duration) int {
	refill := floodRate * elapsed.Seconds()
	nodes := poolSize
	if r.caller.name == "Envoy-module" {
		nodes++
	}
	switch {
	case r.readme: // the bound of a larger limit, because a flood can delay the owner's answers
		return int(1.02*refill) + nodes + nodes*floodRate
	case r.waiting:
		return int(refill) + floodRate
	}
	return 0
}

var readmePolicy = regexp.MustCompile("(?s)```yaml\n(.*?spec:\n)(.*?)  limits:\n(.*?)```")

// policy returns the README's policy, with the limits of the row, and with the domain and the attributes that its caller sends.
func (r *row) policy() (string, error) {
	readme, err := os.ReadFile(filepath.Join(r.opts.config, "../../README.md"))
	parts := readmePolicy.FindStringSubmatch(string(readme))
	if parts == nil {
		return "", errors.Join(err, errors.New("README.md has no policy"))
	}
	target, limits := parts[2], parts[3]
	if !r.caller.hasRoutes {
		target = "  domain: shop\n"
	}
	switch {
	case r.caller.limit != "":
		limits = r.caller.limit
	case r.waiting:
		limits = quotaLimit + queueLimit
	case !r.readme:
		limits = quotaLimit
	}
	text := parts[1] + target + "  limits:\n" + limits
	if r.caller.sendsDescriptors() {
		text = strings.ReplaceAll(toDescriptors.Replace(text), "'x-api-key' in request.headers", "'api_key' in descriptor")
	}
	return text, nil
}

func podDefaults() podspec.Defaults { return podspec.DefaultsFor(account.DefaultMaxKeys, false) }

// startPool starts three enforcers behind the Service, each in its own pod.
func (r *row) startPool() error {
	flags, err := r.enforcerFlags()
	if err != nil {
		return err
	}
	var peers []string
	for range poolSize {
		pod, err := r.node.NewPod()
		if err != nil {
			return err
		}
		r.endpoints = append(r.endpoints, pod)
		peers = append(peers, pod.IP+":7946")
	}
	for i, pod := range r.endpoints {
		e, err := r.NewEnforcer(fmt.Sprintf("%s-enforcer-%d", r.id(), i+1), r.enforcer, flags...)
		if err != nil {
			return err
		}
		e.Launcher = pod.Command()
		e.Env = podDefaults().Env
		e.HTTP = pod.IP + ":8080"
		e.RLS = pod.IP + ":8081"
		e.Admin = pod.IP + ":9090"
		e.Gossip = peers[i]
		e.Peers = peers
		if err := e.Start(); err != nil {
			return err
		}
		r.pool = append(r.pool, e)
	}
	return errors.Join(r.node.SetEndpoints(r.endpoints), r.pool.AwaitConnected())
}

// restartPool restarts one enforcer after another. The Service drops each one only after it has stopped.
func (r *row) restartPool() error {
	for i, e := range r.pool {
		program.Stop(e.Program)
		others := slices.Delete(slices.Clone(r.endpoints), i, i+1)
		if err := errors.Join(r.node.SetEndpoints(others), e.Restart()); err != nil {
			return err
		}
		if err := errors.Join(e.AwaitReady(), r.node.SetEndpoints(r.endpoints)); err != nil {
			return err
		}
	}
	return nil
}

func (r *row) enforcerFlags() ([]string, error) {
	flags, err := r.RemoteFlags()
	if err != nil {
		return nil, err
	}
	if r.tls {
		flags = append(flags, "--tls-cert-file", r.Dir+"/tls.crt", "--tls-private-key-file", r.Dir+"/tls.key")
	}
	if r.caller.limit == dropInRules {
		file, err := r.write("rules.yaml", dropInRules)
		return append(flags, "--ratelimit-config", file), err
	}
	text, err := r.policy()
	if err != nil {
		return nil, err
	}
	file, err := r.write("policy.yaml", text)
	return append(flags, "--policies", file), err
}
