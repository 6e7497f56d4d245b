package main

import (
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/config/crd"
)

// schema is the part of an OpenAPI schema that describes fields.
type schema struct {
	Description string            `json:"description"`
	Properties  map[string]schema `json:"properties"`
	Items       *schema           `json:"items"`
}

// The reference and kubectl explain both show these descriptions. Package expression checks its own reference.
func TestEveryFieldHasAPurpose(t *testing.T) {
	for _, text := range [][]byte{crd.RateLimitPolicies, crd.EnforcerPools} {
		var definition struct {
			Spec struct {
				Versions []struct {
					Schema struct{ OpenAPIV3Schema schema }
				}
			}
		}
		if err := yaml.Unmarshal(text, &definition); err != nil {
			t.Fatal(err)
		}
		for _, part := range []string{"spec", "status"} {
			checkPurposes(t, part, definition.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties[part])
		}
	}
}

func checkPurposes(t *testing.T, path string, field schema) {
	if field.Description == "" {
		t.Errorf("%s has no description: add a comment in api/v1alpha1", path)
	}
	if field.Items != nil {
		field = *field.Items
	}
	for name, inner := range field.Properties {
		checkPurposes(t, path+"."+name, inner)
	}
}

// The page is generated from the programs, so it has all flags.
func TestEveryFlagHasAPurpose(t *testing.T) {
	rows := regexp.MustCompile("(?m)^\\| `(-[^`]+)`.* \\|(.*)\\|$").FindAllStringSubmatch(read(t, "docs/reference/flags.md"), -1)
	if len(rows) == 0 {
		t.Fatal("found no flag")
	}
	for _, row := range rows {
		if strings.TrimSpace(row[2]) == "" {
			t.Errorf("%s has no help text", row[1])
		}
	}
}
