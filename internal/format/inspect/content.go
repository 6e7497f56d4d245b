package inspect

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/headers"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// This file makes Explain read the content of a request as its front end does.

// Refusal is the answer to a request whose content a limit cannot read.
type Refusal struct {
	Status int    `json:"status"`
	Reason string `json:"reason"` // as in metrics
	Detail string `json:"detail"`
}

func refusalOf(r *request.Refusal) *Refusal {
	if r == nil {
		return nil
	}
	return &Refusal{Status: r.Status, Reason: r.Reason.String(), Detail: r.Detail}
}

func (f *Finding) setDoubt(l *policy.CompiledLimit, d *request.Doubt) {
	if l.DeniesInvalidCost {
		f.OnInvalidCost = policy.Deny.String()
	}
	if d != nil {
		f.Refusal = refusalOf(d.Refusal)
		f.InvalidCost = d.InvalidCost
	}
}

func (r *Request) frontEnd() (*capability.FrontEnd, error) {
	front, err := capability.Find(cmp.Or(r.FrontEnd, capability.HTTPAPI.Name))
	if err != nil {
		return nil, fmt.Errorf("frontEnd %w", err)
	}
	return front, nil
}

// requestOf returns the request as a front end has it before any body arrives.
func (r *Request) requestOf(front *capability.FrontEnd) (*request.Request, error) {
	sent := *r
	if front != capability.HTTPAPI && r.JSON != nil {
		sent.JSON = []byte("null")
	}
	req, err := sent.request()
	if err == nil && front.SeesBodies() && req.HTTP != nil {
		req.Body = request.BodyFollows
	}
	return req, err
}

// findings is match.ExplainAt with the body, and with the refusals that front ends add.
func (r *Request) findings(now limit.Instant, domain *policy.Domain, req *request.Request) []match.Finding {
	all := match.ExplainAt(now, domain, req)
	body := r.readBody(domain, req)
	conflicts := slices.DeleteFunc(slices.Clone(r.ConflictingHeaders), headers.IsList)
	var respelled []string
	if req.HTTP != nil {
		respelled = domain.RespelledHeaders(req.HTTP.Headers, conflicts)
	}
	refusals := map[*policy.CompiledLimit]*request.Refusal{}
	for _, f := range all {
		switch conflict := cmp.Or(match.ConflictOf(f.Limit, conflicts), match.RespellingOf(f.Limit, respelled)); {
		case conflict != nil:
			refusals[f.Limit] = conflict
		case body == nil || f.Charge == nil || !f.Limit.Reads.JSON:
		case f.Charge.Doubt.Refuses(): // before the body can show that the limit does not apply
			refusals[f.Limit] = f.Charge.Doubt.Refusal
		default:
			names, _ := f.Limit.Lookups().Names(expression.JSON)
			refusals[f.Limit] = body.RefusalOf(names)
		}
	}
	if body != nil && req.HTTP.JSON != nil {
		all = match.ExplainAt(now, domain, req)
	}
	for i := range all {
		if f := &all[i]; refusals[f.Limit] != nil {
			f.Charge = new(match.Refused(f.Limit, refusals[f.Limit]))
		}
	}
	return slices.CompactFunc(all, func(a, b match.Finding) bool { return sameMatch(a, b) && refusals[a.Limit] != nil })
}

func sameMatch(a, b match.Finding) bool { return a.Limit == b.Limit && a.Descriptor == b.Descriptor }

// readBody gives req the fields of its body and its query, unless they are unknown. It returns nil if the front end reads no body.
func (r *Request) readBody(domain *policy.Domain, req *request.Request) *jsonbody.Reader {
	if req.Body == request.BodyUnseen {
		return nil
	}
	names, _ := domain.Lookups().Names(expression.JSON)
	var fields []jsonbody.Field
	for _, name := range names {
		fields = append(fields, jsonbody.Field{Name: name})
	}
	body := jsonbody.New(fields, req.HTTP.Headers)
	body.ReadQuery(canonical.RawQuery(req.HTTP.Query))
	body.Write(r.JSON)
	body.End()
	if r.JSON != nil || canonical.HasNoBody(req.HTTP) || slices.ContainsFunc(names, body.Has) {
		req.HTTP.JSON = body
	}
	return body
}
