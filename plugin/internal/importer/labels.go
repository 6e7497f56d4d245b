package importer

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"
)

// label is a label of a container or a tag of a service, with which Traefik is configured.
type label struct{ name, value string }

func isTraefikLabel(name string) bool { return strings.HasPrefix(strings.ToLower(name), "traefik.") }

// labelsIn finds labels anywhere in a document, as fields or as items NAME=VALUE. That covers Compose files
// and the output of docker inspect.
func labelsIn(document any) (all []label) {
	walk(document, func(name string, value any) {
		if isTraefikLabel(name) {
			all = append(all, label{name, textOf(value)})
		} else if name, value, ok := strings.Cut(textOf(value), "="); ok && isTraefikLabel(name) {
			all = append(all, label{name, value})
		}
	})
	return all
}

var labelInText = regexp.MustCompile(`(?i)\b(traefik\.[\w.@\[\]-]+)["']?\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"']*))`)

// labelsInText finds labels in a file for --label-file, a Dockerfile, a script or a job of Nomad.
func labelsInText(text []byte) (all []label) {
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if bytes.HasPrefix(line, []byte("#")) || bytes.HasPrefix(line, []byte("//")) {
			continue
		}
		for _, match := range labelInText.FindAllStringSubmatch(string(line), -1) {
			all = append(all, label{match[1], cmp.Or(match[2], match[3], match[4])})
		}
	}
	return all
}

// addLabels translates the middlewares that labels define.
func (r *Result) addLabels(file string, labels []label) {
	const longest = 8 // traefik.http.middlewares.NAME.ratelimit.sourcecriterion.ipstrategy.depth
	document := map[string]any{}
	var disputed [][]string
	for _, l := range labels {
		path := strings.SplitN(strings.ToLower(strings.TrimSpace(l.name)), ".", longest)[1:]
		if len(path) < 4 || path[1] != "middlewares" {
			if strings.HasPrefix(path[0], "frontend") && traefikLimits.MatchString(l.name) {
				r.note(leftOut, file, "the import does not read the labels of Traefik 1: write their limits by hand")
			}
			continue
		}
		path[2] = strings.Split(l.name, ".")[3] // the name of a middleware keeps its case
		if !setField(document, path, strings.TrimSpace(l.value)) && path[3] == "ratelimit" {
			disputed = append(disputed, path)
		}
	}
	for _, path := range disputed {
		r.note(leftOut, "middleware "+path[2], "the labels of %s give %s several values: keep one", file, strings.Join(path[3:], "."))
		delete(fieldsOf(field(document, path[:2]...)), path[2])
	}
	r.addMiddlewares(document)
}

// setField sets the value at a path. It reports false if another value is in the way.
func setField(fields map[string]any, path []string, value string) bool {
	for _, name := range path[:len(path)-1] {
		if fields[name] == nil {
			fields[name] = map[string]any{}
		}
		fields = fieldsOf(fields[name])
		if fields == nil {
			return false
		}
	}
	name := path[len(path)-1]
	if old := fields[name]; old != nil {
		return old == value
	}
	fields[name] = value
	return true
}
