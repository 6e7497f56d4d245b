package xds

import (
	"reflect"
	"testing"

	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
)

func TestResourcesHaveTheFieldsOfFiles(t *testing.T) {
	const text = `{"domain": "web", "descriptors": [{"key": "a", "value": "b*c", "shadow_mode": true, "quota_mode": true, "detailed_metric": true,
		"metadata": {"backend": {"name": "a"}}, "rate_limit": {"unit": "DAY", "requests_per_unit": 2, "name": "n", "replaces": [{"name": "m"}]}}]}`
	var resource configv3.RateLimitConfig
	if err := protojson.Unmarshal([]byte(text), &resource); err != nil {
		t.Fatal(err)
	}
	file, _, err := ratelimit.Parse([]byte(text))
	if got := descriptorsOf(resource.GetDescriptors()); err != nil || !reflect.DeepEqual(got, file.Descriptors) {
		t.Errorf("got %+v, want %+v (%v)", got, file.Descriptors, err)
	}
}
