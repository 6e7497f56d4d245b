package importer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// Object is a Kubernetes object or a list of them, as JSON decodes it.
type Object map[string]any

// Continue returns the token for the next page of a list.
func (o Object) Continue() string { return textOf(field(map[string]any(o), "metadata", "continue")) }

// maxInput is the size of all files together, in bytes.
const maxInput = 64 << 20

type format int

const (
	formatOther format = iota
	formatYAML         // or JSON
	formatTOML
	formatNginx
)

var (
	nginxLimit      = regexp.MustCompile(`\blimit_(req|conn|rate)`)
	nginxDefinition = regexp.MustCompile(`(?m)(^|[;{}])\s*(include\s+[^\s;'"]+;|(map|geo)\s[^;{}]*\$\w+\s*\{|http\s*\{)`)

	firstLine  = regexp.MustCompile(`(?m)^[ \t]*([^#\s].*)`)
	beginsYAML = regexp.MustCompile(`^(---|%YAML|- |[{\[]|["']?[\w./-]+["']?:(\s|$))`)
	beginsTOML = regexp.MustCompile(`^(\[\[?[\w.-]+[.\]]|(http|tcp)\.[\w.-]+\s*=|\w+\s+=\s)`)
)

// formatOf tells the format of a file by its extension, or else by its text.
func formatOf(f textfile.File) format {
	switch strings.ToLower(filepath.Ext(f.Path)) {
	case ".toml":
		return formatTOML
	case ".yaml", ".yml", ".json":
		return formatYAML
	}
	var first []byte
	if match := firstLine.FindSubmatch(f.Text); match != nil {
		first = match[1]
	}
	switch {
	case beginsYAML.Match(first) && !bytes.HasPrefix(first, []byte("nginx: ")) && !beginsTOML.Match(first), json.Valid(f.Text):
		return formatYAML
	case beginsTOML.Match(first) && bytes.Contains(f.Text, []byte("middlewares")):
		return formatTOML
	case nginxLimit.Match(f.Text) || accessDirective.Match(f.Text) || nginxDefinition.Match(f.Text):
		return formatNginx
	case isRatelimit(f.Text):
		return formatYAML
	}
	return formatOther
}

// AddFiles translates files. It reads all those of nginx together, because they share their zones.
func (r *Result) AddFiles(files []textfile.File) error {
	size := 0
	for _, f := range files {
		size += len(f.Text)
	}
	if size > maxInput {
		return fmt.Errorf("the files have more than %d MiB: import them in parts", maxInput>>20)
	}
	var nginx []textfile.File
	formats := make([]format, len(files))
	files = slices.Clone(files)
	for i, f := range files {
		if !bytes.Contains(f.Text, []byte("\n")) { // or the first comment would hide the whole file
			f.Text = bytes.ReplaceAll(f.Text, []byte("\r"), []byte("\n"))
			files[i] = f
		}
		formats[i] = formatOf(f)
		if formats[i] == formatNginx && r.loadable(f) {
			nginx = append(nginx, f)
		}
	}
	loader := nginxconf.Loader{Files: files, Disk: r.FollowIncludes}
	roots, err := loader.Load(nginx)
	if err != nil {
		return err
	}
	for i, f := range files {
		if formats[i] == formatNginx || loader.Included(f) {
			continue
		}
		before := r.findings
		if err := r.addFile(f, formats[i]); err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		if r.findings == before {
			r.note(leftOut, f.Path, "it has no limit that the import knows")
		}
	}
	r.addNginx(roots)
	return nil
}

// loadable reports whether to load a file of nginx. One without limits and authentication may only look like
// one, as a template in the same folder does, so its errors do not end the import.
func (r *Result) loadable(f textfile.File) bool {
	if nginxLimit.Match(f.Text) || accessDirective.Match(f.Text) || nginxconf.IsDump(f.Text) {
		return true
	}
	_, err := nginxconf.Parse(f)
	if err != nil {
		r.note(leftOut, "nginx", "%v", err)
	}
	return err == nil
}

func (r *Result) addFile(f textfile.File, format format) error {
	read := readYAML
	switch format {
	case formatOther:
		r.addLabels(f.Path, labelsInText(f.Text))
		return nil
	case formatTOML:
		read = readTOML
	}
	documents, err := read(f.Text)
	if err != nil {
		return err
	}
	if format == formatYAML && isRatelimit(f.Text) {
		r.findings++
		return r.addRatelimit(f.Path, r.Namespace, f.Text)
	}
	for _, document := range documents {
		r.addDocument(f.Path, "", document)
	}
	return nil
}

// AddObject translates an object, or the items of a list.
func (r *Result) AddObject(o Object) { r.addDocument("the cluster", "", map[string]any(o)) }

// addDocument translates a document of a file. An item of a list may lack its kind.
func (r *Result) addDocument(file, kind string, document any) {
	kind = cmp.Or(textOf(field(document, "kind")), kind)
	namespace := cmp.Or(textOf(field(document, "metadata", "namespace")), r.Namespace)
	name := textOf(field(document, "metadata", "name"))
	source := fmt.Sprintf("%s %s/%s", kind, namespace, name)
	switch {
	case kind == "Ingress":
		r.addIngress(ingress{source, namespace, name, textsOf(field(document, "metadata", "annotations"))})
	case kind == "Middleware" || kind == "MiddlewareTCP":
		r.addTraefik(source, namespace, name, field(document, "spec"))
	case kind == "ConfigMap":
		data := textsOf(field(document, "data"))
		r.addConfigMap(source, namespace, data)
		r.addControllerSettings(source, data)
	case kind == "BackendTrafficPolicy":
		r.note(leftOut, source, "it needs no import: see docs/switch/envoy-gateway.md")
	case strings.HasSuffix(kind, "List"):
		items, _ := field(document, "items").([]any)
		for _, item := range items {
			r.addDocument(file, strings.TrimSuffix(kind, "List"), item)
		}
	default:
		r.addMiddlewares(document)
		r.addLabels(file, labelsIn(document))
		r.noteStrayLimits(file, document)
	}
}

// noteStrayLimits names limits at places that the import does not read, as in Helm's values.
func (r *Result) noteStrayLimits(file string, document any) {
	rest := maps.Clone(fieldsOf(document))
	maps.DeleteFunc(rest, func(name string, _ any) bool {
		return strings.EqualFold(name, "http") || strings.EqualFold(name, "tcp")
	})
	if rest != nil {
		document = rest
	}
	walk(document, func(name string, value any) {
		switch text := textOf(value); {
		case name == "requests_per_unit" || strings.Contains(text, "requests_per_unit"):
			r.note(leftOut, file, strayRules)
		case strings.EqualFold(name, "rateLimit") && (field(value, "average") != nil || field(value, "rateSet") != nil):
			r.note(leftOut, file, "it has a rateLimit of Traefik outside http.middlewares: save it as a Middleware, and import that")
		case strings.HasPrefix(name, ingressPrefix+"limit-") || strings.Contains(text, "limit_req "):
			r.note(leftOut, file, "it may have limits of nginx: import the Ingress or the configuration that is made from it")
		}
	})
}

const strayRules = "it may have rules of envoyproxy/ratelimit: save them as a file with domain and descriptors, and import that"

var traefikLimits = regexp.MustCompile(`rateLimit|inFlight(Req|Conn)|(?i:traefik\.\S*(ratelimit|inflight))`)

func (r *Result) addConfigMap(source, namespace string, data map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(data)) {
		switch text := []byte(data[key]); {
		case isRatelimit(text):
			r.findings++
			_, err := readYAML(text) // for its bounds
			if err == nil {
				err = r.addRatelimit(source+" "+key, namespace, text)
			}
			if err != nil {
				r.note(leftOut, source, "%s: %v", key, err)
			}
		case bytes.Contains(text, []byte("requests_per_unit")):
			r.note(leftOut, source+" "+key, strayRules)
		case nginxLimit.Match(text) || traefikLimits.Match(text):
			r.note(leftOut, source, "%s may have limits: save it as a file, and import that", key)
		}
	}
}
