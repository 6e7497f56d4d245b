package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// neighboursName selects this check in --only.
const neighboursName = "neighbours"

// blogLimits would also deny the requests of another site, if it asked for this domain.
const blogLimits = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: pages, namespace: blog}
spec:
  domain: blog
  limits:
  - name: pages
    when: ["request.host.endsWith('.example')"]
    key: ["request.path"]
    rate: {requests: 1, per: 24h}
`

// checkNeighbours checks that each site of one proxy has its own limits.
func (s *stage) checkNeighbours() error {
	return s.forEachGenerated(neighboursName, func(g generated) error {
		g.edit = g.addSiteOfManual
		if g.generator == proxyconfig.Nginx || g.generator == proxyconfig.Caddy {
			g.edit = g.addPrintedSites
		}
		i, err := g.start(s.app.address, func(c *proxyconfig.Config) { c.Domain = "shop" })
		if err != nil {
			return err
		}
		defer program.Stop(i.Program)
		page := "/" + newID()
		visit := func(host string, status int) error {
			got, err := i.expect(s.Context, status, ask{target: page, header: map[string]string{"Host": host}})
			if err != nil || status == http.StatusOK {
				return err
			}
			if len(got.Header.Values("Retry-After")) != 1 || len(got.Header.Values("RateLimit")) != 1 {
				return fmt.Errorf("a denial must have each header once, but has %v", got.Header)
			}
			return nil
		}
		err = errors.Join(
			visit("blog.example", http.StatusOK),
			visit("blog.example", http.StatusTooManyRequests),
			visit("BLOG.example:80", http.StatusTooManyRequests),
			visit("shop.example", http.StatusOK),
			visit("other.example", http.StatusOK),
		)
		if err == nil {
			s.Say("neighbours: ✓ each site of %s has its own limits", g.name)
		}
		return err
	})
}

// addPrintedSites appends two sites with --host to one without.
func (g generated) addPrintedSites(file, text string) (string, error) {
	inner, err := g.stage.Ports.Free(g.stage.Context)
	if err != nil {
		return "", err
	}
	_, port, _ := net.SplitHostPort(inner) // Caddy rejects an empty one
	files := []string{text}
	for _, domain := range []string{"shop", "blog"} {
		c := proxyconfig.Shipped()
		c.Domain = domain
		c.Hosts = []string{domain + ".example"}
		printed, err := g.generator.Write(file, c)
		if err != nil {
			return "", err
		}
		files = append(files, strings.ReplaceAll(printed, ":8078", ":"+port))
	}
	return strings.Join(files, ""), nil
}

// addSiteOfManual applies the diff on the proxy's page.
func (g generated) addSiteOfManual(file, text string) (string, error) {
	page, err := os.ReadFile(filepath.Join(g.stage.opts.config, "../../docs/proxies", g.generator.Name+".md"))
	if err != nil {
		return "", err
	}
	all, err := parseDiffs(page)
	if err != nil {
		return "", err
	}
	text, err = all.apply(file, text)
	return strings.NewReplacer("blog:8000", "app:8080", "cluster: blog", "cluster: app").Replace(text), err
}
