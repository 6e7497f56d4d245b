// Package ratelimit reads the configuration of envoyproxy/ratelimit, and finds the rule of a descriptor
// as that program does.
package ratelimit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v2"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// MaxDepth is the highest number of nested descriptors. Each rule has a copy of its path, so the cost of a
// chain grows with the square of its length.
const MaxDepth = 64

// Config is one file, or one resource of xDS.
type Config struct {
	Domain      string
	Descriptors []Descriptor
}

// Descriptor matches one entry. Without a Value it matches any, and each counts apart.
type Descriptor struct {
	Key, Value     string
	RateLimit      *RateLimit `yaml:"rate_limit"`
	Descriptors    []Descriptor
	ShadowMode     bool `yaml:"shadow_mode"`
	QuotaMode      bool `yaml:"quota_mode"`
	ShareThreshold bool `yaml:"share_threshold"`
	Metadata       Metadata

	// These two put the values of entries into the labels of metrics.
	DetailedMetric bool `yaml:"detailed_metric"`
	ValueToMetric  bool `yaml:"value_to_metric"`
}

// RateLimit is the limit of a Descriptor.
type RateLimit struct {
	RequestsPerUnit uint32 `yaml:"requests_per_unit"`
	Unit            string
	Unlimited       bool
	Name            string
	Replaces        []Replaced
}

// Replaced names a limit that does not count in a call with the replacing one.
type Replaced struct{ Name string }

// Metadata is returned to Envoy while a descriptor is within its limit. All its maps have string keys.
type Metadata map[string]any

// UnmarshalYAML implements yaml.Unmarshaler.
func (m *Metadata) UnmarshalYAML(decode func(any) error) error {
	err := decode((*map[string]any)(m))
	for key, value := range *m {
		(*m)[key] = jsonValue(value)
	}
	return err
}

// jsonValue converts the keys of all maps in a value to strings.
func jsonValue(value any) any {
	switch v := value.(type) {
	case map[any]any:
		fields := make(map[string]any, len(v))
		for key, field := range v {
			fields[fmt.Sprint(key)] = jsonValue(field)
		}
		return fields
	case []any:
		for i := range v {
			v[i] = jsonValue(v[i])
		}
	}
	return value
}

// Parse reads a file in YAML or JSON. It uses the same version of go-yaml as envoyproxy/ratelimit, so the
// two agree on booleans such as "yes", and on fields that are written twice. The warnings name the parts
// that both ignore.
func Parse(text []byte) (c Config, warnings []string, err error) {
	text = textfile.UTF8(text)
	if bytes.IndexByte(text, 0) >= 0 {
		return Config{}, nil, errors.New("this is not a file of rules: write YAML or JSON, in UTF-8 or in UTF-16 with its byte-order mark")
	}
	in := yaml.NewDecoder(bytes.NewReader(text))
	in.SetStrict(true)
	err = in.Decode(&c)
	if faults, ok := errors.AsType[*yaml.TypeError](err); ok {
		if warnings, err = tolerate(faults.Errors); err == nil {
			c = Config{}
			err = yaml.Unmarshal(text, &c)
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return Config{}, nil, err
	}
	if c.Domain == "" {
		return Config{}, nil, errors.New("the file has no domain: add one to its first YAML document")
	}
	if err := checkNesting(c.Descriptors, 1); err != nil {
		return Config{}, nil, err
	}
	if hasDocument(in) {
		warnings = append(warnings, "only the first YAML document is read: give each domain its own file")
	}
	return c, warnings, nil
}

// hasDocument reports whether a decoder has another document that is not empty.
func hasDocument(in *yaml.Decoder) bool {
	for {
		var document any
		if err := in.Decode(&document); err != nil || document != nil {
			return !errors.Is(err, io.EOF)
		}
	}
}

// fieldNames are accepted at any level of a file, because envoyproxy/ratelimit checks only the name.
var fieldNames = []string{
	"descriptors", "detailed_metric", "domain", "key", "metadata", "name", "quota_mode", "rate_limit", "replaces",
	"requests_per_unit", "shadow_mode", "share_threshold", "unit", "unlimited", "value", "value_to_metric",
}

// fieldFault matches the messages of go-yaml's strict mode.
var fieldFault = regexp.MustCompile(`^(line \d+): (?:field|key) (.*) (not found|already set) in `)

// tolerate divides the faults of strict decoding into warnings and an error.
func tolerate(faults []string) (warnings []string, err error) {
	const maxErrors = 10
	var errs []string
	for _, fault := range faults {
		switch m := fieldFault.FindStringSubmatch(fault); {
		case m == nil:
			errs = append(errs, fault)
		case m[3] == "already set":
			warnings = append(warnings, fmt.Sprintf("%s: %s is written twice, and the later one has priority: remove one", m[1], m[2]))
		case slices.Contains(fieldNames, m[2]):
			warnings = append(warnings, fmt.Sprintf("%s: %s has no effect at this level: move or remove it", m[1], m[2]))
		default:
			errs = append(errs, fmt.Sprintf("%s: field %s not found: correct or remove it", m[1], m[2]))
		}
	}
	if len(errs) > 0 {
		return nil, errors.New(strings.Join(errs[:min(len(errs), maxErrors)], "\n"))
	}
	return warnings, nil
}

// checkNesting finds the mistakes that would drop a descriptor with all rules below it.
func checkNesting(descriptors []Descriptor, depth int) error {
	for i := range descriptors {
		d := &descriptors[i]
		switch {
		case depth > MaxDepth:
			return fmt.Errorf("descriptor %q is nested more than %d levels deep: use fewer levels", d.Key, MaxDepth)
		case d.Key == "":
			return fmt.Errorf("a descriptor with the value %q has no key: add one", d.Value)
		}
		if err := checkNesting(d.Descriptors, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// HasDescriptors reports whether a text is valid YAML or JSON with descriptors at its top level.
func HasDescriptors(text []byte) bool {
	var top struct{ Descriptors *unread }
	return yaml.Unmarshal(text, &top) == nil && top.Descriptors != nil
}

// unread skips a value.
type unread struct{}

// UnmarshalYAML implements yaml.Unmarshaler.
func (*unread) UnmarshalYAML(func(any) error) error { return nil }
