package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	yamlreader "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/textfile"
)

// Object has the fields of all supported documents: Kubernetes objects, and Traefik's dynamic configuration.
type Object struct {
	Kind     string
	Metadata struct {
		Name, Namespace, Continue string
		Annotations               map[string]string
	}
	Items []Object          // of a list
	Data  map[string]string // of a ConfigMap
	Spec  middleware
	HTTP  struct{ Middlewares map[string]middleware }
}

type middleware struct{ RateLimit, InFlightReq json.RawMessage }

var nginxLimit = regexp.MustCompile(`\blimit_(req|conn|rate)`)

// AddFiles translates files. It reads all those of nginx together, because they share their zones.
func (r *Result) AddFiles(files []textfile.File) error {
	var nginx []textfile.File
	for _, f := range files {
		switch extension := strings.ToLower(filepath.Ext(f.Path)); {
		case extension == ".toml":
			r.note(leftOut, f.Path, "the import reads no TOML: convert the file to YAML")
		case slices.Contains([]string{".yaml", ".yml", ".json"}, extension) || isRatelimit(f.Text) || bytes.Contains(f.Text, []byte("apiVersion")):
			if err := r.addYAML(f); err != nil {
				return fmt.Errorf("%s: %w", f.Path, textfile.Explain(err, f.Text))
			}
		case nginxLimit.Match(f.Text) || accessDirective.Match(f.Text):
			nginx = append(nginx, f)
		default:
			r.note(leftOut, f.Path, "it has no limit that the import knows")
		}
	}
	return r.addNginx(nginx)
}

func (r *Result) addYAML(f textfile.File) error {
	if isRatelimit(f.Text) {
		return r.addRatelimit(f.Path, r.Namespace, f.Text)
	}
	before := len(r.Policies) + len(r.Notes)
	for in := yamlreader.NewYAMLReader(bufio.NewReader(bytes.NewReader(f.Text))); ; {
		document, err := in.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		var o Object
		if err = errors.Join(err, yaml.Unmarshal(document, &o)); err != nil {
			return err
		}
		r.AddObject(&o)
	}
	if len(r.Policies)+len(r.Notes) == before {
		r.note(leftOut, f.Path, "it has no limit that the import knows")
	}
	return nil
}

// AddObject translates an object, or the items of a list.
func (r *Result) AddObject(o *Object) {
	namespace := cmp.Or(o.Metadata.Namespace, r.Namespace)
	source := fmt.Sprintf("%s %s/%s", o.Kind, namespace, o.Metadata.Name)
	switch o.Kind {
	case "Ingress":
		r.addIngress(source, namespace, o.Metadata.Name, o.Metadata.Annotations)
	case "Middleware":
		r.addTraefik(source, namespace, o.Metadata.Name, o.Spec)
	case "ConfigMap":
		r.addConfigMap(source, namespace, o.Data)
		r.addControllerSettings(source, o.Data)
	case "BackendTrafficPolicy":
		r.note(leftOut, source, "it needs no import: see docs/switch/envoy-gateway.md")
	}
	for _, item := range o.Items {
		item.Kind = cmp.Or(item.Kind, strings.TrimSuffix(o.Kind, "List"))
		r.AddObject(&item)
	}
	for _, name := range slices.Sorted(maps.Keys(o.HTTP.Middlewares)) {
		r.addTraefik("middleware "+name, namespace, name, o.HTTP.Middlewares[name])
	}
}

func (r *Result) addConfigMap(source, namespace string, data map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(data)) {
		switch text := []byte(data[key]); {
		case isRatelimit(text):
			if err := r.addRatelimit(source+" "+key, namespace, text); err != nil {
				r.note(leftOut, source, "%s: %v", key, err)
			}
		case nginxLimit.Match(text) || bytes.Contains(text, []byte("rateLimit")):
			r.note(leftOut, source, "%s may have limits: save it as a file, and import that", key)
		}
	}
}
