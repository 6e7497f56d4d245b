package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// This file has what the checks of the flags of kubectl sluice config share.

// slashedDomain needs an escape in a URL.
const slashedDomain = "team/shop"

// generated is a proxy with a generator, and what it needs to start.
type generated struct {
	proxy
	path  string // of its program
	stage *stage
	pool  program.Pool
}

// forEachGenerated runs a check for each proxy with a generator, if --only selects the check's name.
func (s *stage) forEachGenerated(name string, check func(generated) error) error {
	if !s.opts.selects(name) {
		return nil
	}
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return err
	}
	policies := filepath.Join(s.Dir, name+".yaml")
	text := limits + "---\n" + waitLimits
	text += "---\n" + strings.NewReplacer("domain: shop", "domain: "+slashedDomain, "namespace: shop", "namespace: team").Replace(text)
	text += "---\n" + blogLimits
	if err := os.WriteFile(policies, []byte(text), 0o644); err != nil {
		return err
	}
	pool, err := s.StartPool(program.PoolOptions{Name: name, Size: 1, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies}})
	if err != nil {
		return err
	}
	defer pool[0].Kill()
	var errs []error
	for _, p := range proxies {
		if p.generator == nil || programs[p.program] == "" {
			continue
		}
		if err := check(generated{p, programs[p.program], s, slices.Repeat(pool, poolSize)}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w; files and logs are in %s", name, p.name, err, s.Dir))
		}
	}
	return errors.Join(errs...)
}

// start starts the proxy in front of an application, and waits for its first answer. It fails closed.
func (g generated) start(app string, settings func(*proxyconfig.Config)) (instance, error) {
	g.settings = func(c *proxyconfig.Config) {
		if g.generator != proxyconfig.Caddy { // the command refuses that
			c.Domain = slashedDomain
		}
		settings(c)
	}
	i, err := g.stage.startProxyFor(app, g.proxy, g.path, g.name+"-"+newID(), true, g.pool)
	if err != nil {
		return i, err
	}
	return i, g.stage.Eventually(i.Name+" to answer", i.answers)
}
