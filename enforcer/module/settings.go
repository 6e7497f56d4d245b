package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/request"
)

// settings are the configuration of one filter.
type settings struct {
	routeSettings
	processSettings

	// OnFailure is what happens to requests while this enforcer cannot decide: Admit (the default) or
	// Deny, with status 503.
	OnFailure string `json:"onFailure"`

	// OmitXRateLimit leaves out the X-RateLimit-* fields.
	OmitXRateLimit bool `json:"omitXRateLimit"`
}

// routeSettings replace those of the filter for one route. Empty ones replace nothing.
type routeSettings struct {
	Domain string `json:"domain"`
	Cost   *cost  `json:"cost"`
}

// cost describes a cost that only the response has.
type cost struct {
	// ResponseHeader is the header or trailer of the response with the cost.
	ResponseHeader string `json:"responseHeader"`

	// Metadata is the place of the cost in Envoy's dynamic metadata, which another filter sets.
	Metadata *metadata `json:"metadata"`

	// Estimate is what a request reserves, and what it costs if the response has no cost. With 0,
	// each limit reserves what its recent requests took.
	Estimate int64 `json:"estimate"`

	// Timeout is how long a reservation outlasts a crash of Envoy, such as "10m" (the default).
	Timeout string `json:"timeout"`

	// KeepEstimate leaves the reserved tokens charged if Envoy crashes.
	KeepEstimate bool `json:"keepEstimate"`

	timeout time.Duration
}

type metadata struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`

	isText atomic.Bool // the last value was a text
}

// defaultTimeout is how long a reservation lasts.
const defaultTimeout = 10 * time.Minute

// processSettings configure the enforcer. All filters of one Envoy must have the same ones.
type processSettings struct {
	Peers         string `json:"peers"`
	Policies      string `json:"policies"`
	GossipKeyFile string `json:"gossipKeyFile"`
	Node          string `json:"node"`
	GossipListen  string `json:"gossipListen"`
	AdminListen   string `json:"adminListen"`
	Journal       string `json:"journal"`
	MaxKeys       int    `json:"maxKeys"`

	Protection v1alpha1.Protection `json:"protection"`

	UnavailableStatus int `json:"unavailableStatus"`
	DenialLog         int `json:"denialLog"`
}

// parseSettings reads the configuration of a filter.
func parseSettings(text []byte) (*settings, error) {
	s := &settings{OnFailure: "Admit"}
	if err := parse(text, s); err != nil {
		return nil, err
	}
	var errs []error
	if s.Domain == "" {
		errs = append(errs, errors.New("domain is empty: write the domain of your RateLimitPolicy"))
	}
	if s.OnFailure != "Admit" && s.OnFailure != "Deny" {
		errs = append(errs, fmt.Errorf("onFailure %q: write Admit or Deny", s.OnFailure))
	}
	if p := s.Protection.OrDefault(); p != v1alpha1.ProtectionBaseline && p != v1alpha1.ProtectionOpen {
		errs = append(errs, fmt.Errorf("protection %q: write Baseline or Open", p))
	}
	if s.Peers == "" && s.Policies == "" {
		errs = append(errs, errors.New("no source of policies: set peers to the address of the pool, such as dns:default-enforcers.sluice-system:7946, or policies to a folder of files"))
	}
	return s, errors.Join(append(errs, s.validate())...)
}

// parseRoute reads the configuration of a route.
func parseRoute(text []byte) (*routeSettings, error) {
	s := &routeSettings{}
	if err := parse(asJSON(text), s); err != nil {
		return nil, err
	}
	if s.Domain == "" && s.Cost == nil {
		return nil, errors.New("the settings of a route have neither domain nor cost: set one of them")
	}
	return s, s.validate()
}

// asJSON converts a google.protobuf.Struct in binary form, and returns other input unchanged. Envoy 1.38
// passes the settings of a route in this form: https://github.com/envoyproxy/envoy/pull/44743.
func asJSON(config []byte) []byte {
	var s structpb.Struct
	if json.Valid(config) || proto.Unmarshal(config, &s) != nil {
		return config
	}
	if text, err := s.MarshalJSON(); err == nil {
		return text
	}
	return config
}

// parse decodes the JSON that Envoy makes of a google.protobuf.Struct.
func parse(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("read the JSON: %s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

func (s *routeSettings) validate() error {
	var errs []error
	if len(s.Domain) > request.MaxDomain {
		errs = append(errs, fmt.Errorf("domain has %d characters: use at most %d", len(s.Domain), request.MaxDomain))
	}
	c := s.Cost
	if c == nil {
		return errors.Join(errs...)
	}
	c.ResponseHeader = strings.ToLower(c.ResponseHeader)
	if (c.ResponseHeader == "") == (c.Metadata == nil) {
		errs = append(errs, errors.New("cost needs responseHeader or metadata: set one of them"))
	}
	if c.Metadata != nil && (c.Metadata.Namespace == "" || c.Metadata.Key == "") {
		errs = append(errs, errors.New("cost.metadata needs namespace and key"))
	}
	if c.Estimate < 0 {
		errs = append(errs, fmt.Errorf("cost.estimate %d: write a positive number", c.Estimate))
	}
	c.timeout = defaultTimeout
	if c.Timeout != "" {
		var err error
		if c.timeout, err = time.ParseDuration(c.Timeout); err != nil || c.timeout < time.Second || c.timeout > 24*time.Hour {
			errs = append(errs, fmt.Errorf("cost.timeout %q: write a time from 1s to 24h, such as 10m", c.Timeout))
		}
	}
	return errors.Join(errs...)
}
