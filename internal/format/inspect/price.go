package inspect

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// model returns the model that the JSON of the request names, or "".
func (r *Request) model() string {
	req, err := r.request()
	if err != nil || req.HTTP == nil {
		return ""
	}
	return request.Find(req.HTTP.JSON, "model")
}

// priceAt returns the entry of a model in the price list of a limit, or nil if its cost does not read usage.price.
func priceAt(s *policy.Snapshot, l *policy.CompiledLimit, model string) *policy.Price {
	if l.Prices == nil {
		return nil
	}
	all := s.Document.Policies
	at := slices.IndexFunc(all, func(p policy.Policy) bool { return p.Namespace == l.Quota.Namespace && p.Name == l.Quota.Policy })
	return &all[at].Prices[l.Prices.Position(model)]
}
