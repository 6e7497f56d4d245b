package main

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/testkit/envoytest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/test/frontends"
)

// pastedQuota replaces the rate of each limit of a recipe, so that no token returns during the checks.
const pastedQuota = 3

//go:embed controllers-limits.yaml
var followingLimits []byte

// pasted is an Envoy with a recipe, in front of one enforcer, whose counts are exact at once.
type pasted struct {
	*gateway
	controller controller
	visitors   int // so far
}

// checkControllers checks the recipes for Cilium, kgateway and Contour.
func (s *stage) checkControllers() error {
	for _, c := range controllers {
		path, err := s.programOf(c.name, "envoy")
		if path != "" {
			err = s.checkController(c, path, false)
		}
		if path != "" && err == nil && c.follows {
			err = s.checkController(c, path, true)
		}
		if err != nil {
			return fmt.Errorf("%s: %w; files and logs are in %s", c.name, err, s.Dir)
		}
	}
	return nil
}

// checkController checks a recipe as it is, or with the page's change for bodies.
func (s *stage) checkController(c controller, envoy string, withBodies bool) error {
	r, err := c.readRecipe(s.opts.config)
	if err != nil {
		return err
	}
	if withBodies {
		c.name += "-bodies"
		r.spec("GatewayExtension", "extProc")["processingMode"] = r.settings["processingMode"]
	}
	p := &pasted{gateway: &gateway{stage: s, app: newHookApplication(), client: newHookClient()}, controller: c}
	defer p.client.CloseIdleConnections()
	app, stop, err := frontends.Serve(http.HandlerFunc(p.serve))
	if err != nil {
		return err
	}
	defer stop()
	if err := p.start(r, envoy, app); err != nil {
		return err
	}
	defer p.envoy.Kill()
	for _, fact := range []struct {
		name    string
		check   func() error
		applies bool
	}{
		{"a denial has 429 and Retry-After", p.checkDenial, true},
		{"a client cannot forge its address", p.checkForgedAddress, true},
		{"a repeated header or another spelling makes no new key", p.checkVariedKey, true},
		{"a client cannot choose the domain", p.checkForgedDomain, true},
		{"a slot lasts until the end of the body", p.checkSlot, c.follows},
		{"a budget for the tokens in event streams", p.checkTokens, withBodies},
		{fmt.Sprint("in an outage, clients get ", c.outage), p.checkOutage, true},
	} {
		if !fact.applies {
			continue
		}
		if err := fact.check(); err != nil {
			return fmt.Errorf("✗ %s: %w", fact.name, err)
		}
		s.Say("%s: ✓ %s", c.name, fact.name)
	}
	return nil
}

// receivedHeader has the values of all headers that have reached the application.
const receivedHeader = "X-Received"

func (p *pasted) serve(w http.ResponseWriter, r *http.Request) {
	for _, values := range r.Header {
		w.Header()[receivedHeader] = append(w.Header()[receivedHeader], values...)
	}
	p.app.ServeHTTP(w, r)
}

func (p *pasted) start(r *recipe, envoy, app string) (err error) {
	c := p.controller
	policies := filepath.Join(p.Dir, c.name+"-limits.yaml")
	if err := p.writePolicy(r, policies); err != nil {
		return err
	}
	p.alone, err = p.StartPool(program.PoolOptions{
		Name: c.name + "-enforcer", Size: 1, Binary: filepath.Join(p.opts.bin, "enforcer"), Flags: []string{"--policies", policies},
	})
	if err != nil {
		return err
	}
	for _, address := range []*string{&p.admin, &p.exact} {
		if *address, err = p.Ports.Free(p.Context); err != nil {
			return err
		}
	}
	t := c.translate(r)
	return p.startEnvoy(c.name, envoy, []object{t.listener(p.exact)}, t.enforcers(c.addresses(p.alone)), envoytest.Cluster("app", app))
}

// writePolicy writes the recipe's own policy, with quotas instead of rates.
func (p *pasted) writePolicy(r *recipe, file string) error {
	spec := r.spec("RateLimitPolicy")
	for _, limit := range items(spec["limits"]) {
		find(limit)["rate"] = object{"requests": pastedQuota, "per": "24h"}
		delete(find(limit), "burst")
	}
	if p.controller.follows {
		var more object
		if err := yaml.Unmarshal(followingLimits, &more); err != nil {
			return err
		}
		find(spec, "limits", 0)["when"] = []string{"!('x-user' in request.headers)"} // those requests share one address
		spec["usage"] = more["usage"]
		spec["limits"] = append(items(spec["limits"]), items(more["limits"])...)
	}
	text, err := yaml.Marshal(r.objects["RateLimitPolicy"])
	return errors.Join(err, os.WriteFile(file, text, 0o644))
}

// newAddress returns an address that has sent no request. It is private, like that of a pod or of a balancer.
func (p *pasted) newAddress() string {
	p.visitors++
	return fmt.Sprint("127.0.1.", p.visitors)
}

func (p *pasted) instance() instance { return instance{site: site{V4: p.exact}} }

// get sends a request, by default from a new address, and compares its status.
func (p *pasted) get(status int, a ask) (*answer, error) {
	a.target = cmp.Or(a.target, "/")
	a.from = cmp.Or(a.from, p.newAddress())
	return p.instance().expect(p.Context, status, a)
}

// useUp sends the requests that a quota admits, and returns the answer to one more.
func (p *pasted) useUp(request func(n int) ask) (*answer, error) {
	for n := range pastedQuota {
		if _, err := p.get(http.StatusOK, request(n)); err != nil {
			return nil, err
		}
	}
	return p.get(http.StatusTooManyRequests, request(pastedQuota))
}

func withKey(key string) ask { return ask{header: map[string]string{"X-Api-Key": key}} }

func (p *pasted) checkDenial() error {
	key := newID()
	denial, err := p.useUp(func(int) ask { return withKey(key) })
	if err != nil {
		return err
	}
	if denial.Header.Get("Retry-After") == "" {
		return fmt.Errorf("the denial has the headers %v", denial.Header)
	}
	_, err = p.get(http.StatusOK, withKey(newID()))
	return err
}

func (p *pasted) checkForgedAddress() error {
	address := p.newAddress()
	_, err := p.useUp(func(n int) ask {
		forged := fmt.Sprint("203.0.113.", n+1)
		return ask{from: address, header: map[string]string{"X-Forwarded-For": forged, "X-Envoy-External-Address": forged}}
	})
	if err != nil {
		return err
	}
	_, err = p.get(http.StatusOK, ask{header: map[string]string{"X-Forwarded-For": address}}) // nor can it use up another's quota
	return err
}

func (p *pasted) checkVariedKey() error {
	key := newID()
	if _, err := p.useUp(func(int) ask { return withKey(key) }); err != nil {
		return err
	}
	variations := []http.Header{{"X-Api-Key": {newID(), key}}, {"X-Api-Key": {key, newID()}}, {"X-Api-Key": {"", key}}}
	for _, name := range []string{"X_Api_Key", "X_Api-Key", "X-Api_Key", "X.Api.Key", "X.Api-Key", "X-Api.Key", "X_Api.Key", "X.Api_Key"} {
		variations = append(variations, http.Header{name: {key}}, http.Header{name: {key}, "X-Api-Key": {newID()}})
	}
	for _, header := range variations {
		got, err := p.instance().send(p.Context, ask{target: "/", from: p.newAddress(), repeated: header})
		if err != nil {
			return err
		}
		if slices.Contains(got.Header[receivedHeader], key) {
			return fmt.Errorf("with %v, the application gets the used-up key", header)
		}
	}
	honest := newID()
	got, err := p.get(http.StatusOK, ask{repeated: http.Header{"X-Api-Key": {honest}, "Accept": {"text/html", "*/*"}, "X_Other": {"a", "b"}}})
	if err == nil && !slices.Contains(got.Header[receivedHeader], honest) {
		return errors.New("the application does not get the key of an honest client")
	}
	return err
}

func (p *pasted) checkForgedDomain() error {
	key := newID()
	if _, err := p.useUp(func(int) ask { return withKey(key) }); err != nil {
		return err
	}
	var errs []error
	for _, a := range []ask{
		{header: map[string]string{"Host": "sluice-domain=other"}},
		{header: map[string]string{"Sluice-Domain": "other"}},
		{target: "/../other/"},
		{target: "/?hops=2&headers=x-original"},
	} {
		a.repeated = http.Header{"X-Api-Key": {key}}
		_, err := p.get(http.StatusTooManyRequests, a)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (p *pasted) checkOutage() error {
	key := newID()
	if _, err := p.useUp(func(int) ask { return withKey(key) }); err != nil {
		return err
	}
	p.alone[0].Kill()
	_, err := p.get(p.controller.outage, withKey(key))
	return err
}
