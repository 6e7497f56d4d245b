// Package modeltest has the calls to language models for which the enforcer and the packages must find the same price.
package modeltest

import (
	"cmp"
	_ "embed"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/request"
)

//go:embed calls.yaml
var file []byte

// Call is an entry of calls.yaml, which explains the fields.
type Call struct {
	Name, Server  string
	Path, Request string
	Type, Body    string
	Headers       map[string]string
	Usage         request.Usage
	Cost          int64
}

// Calls returns all entries.
func Calls() (all []Call) {
	if err := yaml.UnmarshalStrict(file, &all); err != nil {
		panic(err)
	}
	for i := range all {
		all[i].Path = cmp.Or(all[i].Path, "/v1/any")
		all[i].Request = cmp.Or(all[i].Request, "{}")
	}
	return all
}
