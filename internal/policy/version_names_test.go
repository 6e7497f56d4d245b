package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestFunctionsOnNamesNeedVersion7(t *testing.T) {
	for want, when := range map[string]string{"keys()": "descriptor.keys() == ['a']", "anyCase()": "request.query.anyCase('a') != ''"} {
		p := policy.Policy{Namespace: "shop", Name: "api", Domain: "api", Limits: []policy.Limit{
			{Name: "a", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, When: []string{when}},
		}}
		size, err := new(policy.Measurer).Measure(&p)
		if version, part := p.Needs(size); err != nil || version != 7 || !strings.Contains(part, want) {
			t.Errorf("%s needs version %d for %q, error %v", when, version, part, err)
		}
	}
}
