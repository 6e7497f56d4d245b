package statsd

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"

	dogstatsd "github.com/DataDog/datadog-go/v5/statsd"
)

// Mogrifier gives the metrics whose names match a pattern another name, and more tags. In these, $1 stands for the
// first group of the pattern.
type Mogrifier struct {
	pattern *regexp.Regexp
	name    string
	tags    Tags
}

// ParseMogrifiers reads a list such as [{"pattern": "^a\\.(.*)", "name": "a", "tags": "rule:$1"}], or "".
func ParseMogrifiers(list string) (all []Mogrifier, err error) {
	var written []struct{ Pattern, Name, Tags string }
	if list != "" {
		if err := json.Unmarshal([]byte(list), &written); err != nil {
			return nil, fmt.Errorf("write a JSON list of objects with pattern, name and tags: %w", err)
		}
	}
	for i, w := range written {
		m := Mogrifier{name: w.Name}
		if w.Pattern == "" || w.Name == "" {
			return nil, fmt.Errorf("mogrifier %d lacks its pattern or its name: set both", i+1)
		}
		if m.pattern, err = regexp.Compile(w.Pattern); err == nil {
			m.tags, err = ParseTags(w.Tags)
		}
		if err != nil {
			return nil, fmt.Errorf("mogrifier %d: %w", i+1, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// reference differs from regexp.Expand, for which "$1_total" is one name.
var reference = regexp.MustCompile(`\$\d+`)

func expand(template string, groups []string) string {
	return reference.ReplaceAllStringFunc(template, func(text string) string {
		if i, err := strconv.Atoi(text[1:]); err == nil && i < len(groups) {
			return groups[i]
		}
		return text
	})
}

// datadog is the Sink for a Datadog agent. The library adds the tags of DD_ENV, DD_ENTITY_ID and its other variables.
type datadog struct {
	address    string
	tags       []string
	mogrifiers []Mogrifier
	outage

	client *dogstatsd.Client // nil until the address is resolved
	timer  struct {          // the last one, because each call has a sample
		from, name string
		tags       []string
	}
}

// NewDatadog returns a Sink that sends DogStatsD by UDP to HOST:PORT. The first matching mogrifier applies to a metric.
func NewDatadog(address string, tags Tags, mogrifiers []Mogrifier, log *slog.Logger) (Sink, error) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return nil, fmt.Errorf("%q is no address of a Datadog agent: write HOST:PORT", address)
	}
	return &datadog{address: address, tags: tags.joined("", ":"), mogrifiers: mogrifiers, outage: outage{log: log}}, nil
}

func (d *datadog) connected() bool {
	if d.client == nil && d.mayRetry() {
		var err error
		d.client, err = dogstatsd.New(d.address, dogstatsd.WithoutClientSideAggregation())
		d.report(err)
	}
	return d.client != nil
}

func (d *datadog) mogrify(name string) (string, []string) {
	for _, m := range d.mogrifiers {
		if groups := m.pattern.FindStringSubmatch(name); groups != nil {
			tags := slices.Clone(d.tags)
			for key, value := range m.tags {
				tags = append(tags, key+":"+expand(value, groups))
			}
			slices.Sort(tags)
			return expand(m.name, groups), tags
		}
	}
	return name, d.tags
}

func (d *datadog) Count(name string, n uint64) {
	if n > 0 && d.connected() {
		name, tags := d.mogrify(name)
		_ = d.client.Count(name, int64(min(n, math.MaxInt64)), tags, 1) // the library reports what it drops to the agent
	}
}

func (d *datadog) Time(name string, milliseconds float64) {
	if t := &d.timer; t.from != name {
		t.from = name
		t.name, t.tags = d.mogrify(name)
	}
	if d.connected() {
		_ = d.client.TimeInMilliseconds(d.timer.name, milliseconds, d.timer.tags, 1)
	}
}

// Flush does nothing, because the library sends every 100 ms, and when it is closed.
func (d *datadog) Flush() {}

func (d *datadog) Close() {
	if d.client != nil {
		_ = d.client.Close()
		d.client = nil
	}
}
