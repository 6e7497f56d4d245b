// Package modeltest has the responses of language models from which the enforcer and the packages must read the same usage.
package modeltest

import (
	_ "embed"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/enforcer/request"
)

//go:embed responses.yaml
var file []byte

// Response is an entry of responses.yaml, which explains the fields.
type Response struct {
	Name, Type, Body string
	Headers          map[string]string
	Usage            request.Usage
	Cost             int64
}

// Responses returns all entries.
func Responses() (all []Response) {
	if err := yaml.UnmarshalStrict(file, &all); err != nil {
		panic(err)
	}
	return all
}
