package main

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// controller stands in for the controller of a gateway that users connect by copying objects.
type controller struct {
	name      string // also that of its page and its file, in lower case
	translate func(*recipe) translation

	domain  string // in the recipe
	outage  int    // the status that clients get while no enforcer answers
	isGRPC  bool   // it calls the enforcers' port for gRPC
	follows bool   // it has slots, queues and bodies
}

var controllers = []controller{
	{name: "Cilium", translate: translateCilium, domain: "shop.storefront", outage: http.StatusForbidden},
	{name: "kgateway", translate: translateKgateway, domain: "shop.storefront", outage: http.StatusOK, isGRPC: true, follows: true},
	{name: "Contour", translate: translateContour, domain: "contour", outage: http.StatusInternalServerError, isGRPC: true},
}

// recipe is what a user pastes: the objects of a file in config/proxies, and the settings on its page.
type recipe struct {
	objects  map[string]object // by kind
	settings object            // the page's blocks of YAML, merged
}

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?) *```")

// readRecipe reads the controller's recipe, with some pairs of old and new text.
func (c controller) readRecipe(config string, pairs ...string) (*recipe, error) {
	name := strings.ToLower(c.name)
	file, fileErr := os.ReadFile(filepath.Join(config, name+".yaml"))
	page, pageErr := os.ReadFile(filepath.Join(config, "../../docs/proxies", name+".md"))
	if err := errors.Join(fileErr, pageErr); err != nil {
		return nil, err
	}
	edit := strings.NewReplacer(pairs...).Replace
	r := &recipe{objects: map[string]object{}, settings: object{}}
	for document := range strings.SplitSeq(edit(string(file)), "\n---\n") {
		var o object
		if err := yaml.UnmarshalStrict([]byte(document), &o); err != nil {
			return nil, fmt.Errorf("%s.yaml: %w", name, err)
		}
		r.objects[fmt.Sprint(o["kind"])] = o
	}
	for _, block := range yamlBlock.FindAllStringSubmatch(edit(string(page)), -1) {
		var o object
		if err := yaml.UnmarshalStrict([]byte(block[1]), &o); err != nil {
			return nil, fmt.Errorf("%s.md: %w", name, err)
		}
		maps.Copy(r.settings, o)
	}
	return r, nil
}

// spec returns a part of the spec of an object.
func (r *recipe) spec(kind string, path ...any) object {
	return find(find(r.objects[kind], "spec"), path...)
}

func items(list any) []any {
	all, _ := list.([]any)
	return all
}

// addresses returns those at which the controller's Envoy calls some enforcers.
func (c controller) addresses(pool program.Pool) []string {
	return pool.Each(func(e *program.Enforcer) string {
		if c.isGRPC {
			return e.RLS
		}
		return e.HTTP
	})
}
