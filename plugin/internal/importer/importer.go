// Package importer translates the limits of other products into RateLimitPolicies. It lists all that it
// leaves out, and all that works differently afterwards.
package importer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// Result collects the translation of several sources.
type Result struct {
	Namespace      string // for sources without one
	FollowIncludes bool   // read the files that a configuration of nginx includes from the disk

	Policies []v1alpha1.RateLimitPolicy
	Notes    []Note

	findings  int // grows with each limit or setting that a source has
	ingress   ingresses
	ratelimit []ratelimitSource
	noted     map[Note]bool
	names     map[string]names // of the policies, by namespace
}

// Finish translates what depends on several sources. Call it once, after all of them are added.
func (r *Result) Finish() {
	for _, i := range r.ingress.all {
		r.translateIngress(i)
	}
	r.finishRatelimit()
}

// Note is something that the user has to know about a source.
type Note struct {
	Kind, Source, Text string
}

// The kinds of notes.
const (
	leftOut = "left out"
	differs = "differs"
	toDo    = "to do"
)

// String returns the note as one line.
func (n Note) String() string {
	return strings.Join(strings.Fields(n.Kind+": "+n.Source+": "+n.Text), " ")
}

func (r *Result) note(kind, source, format string, args ...any) {
	r.findings++
	if r.noted == nil {
		r.noted = map[Note]bool{}
	}
	if n := (Note{kind, source, fmt.Sprintf(format, args...)}); !r.noted[n] {
		r.noted[n] = true
		r.Notes = append(r.Notes, n)
	}
}

// noteGlobal adds the difference that all limits of a single proxy have.
func (r *Result) noteGlobal(product string) {
	r.note(differs, product, "each replica counted alone, and Sluice counts for all: multiply the rates by the replicas to admit as much as before")
}

// add adds the limits of a domain, in as many policies as they need. The default of the domain is
// NAMESPACE.NAME. It returns the domain, or "" if no limit is valid.
func (r *Result) add(source, namespace, name, domain string, limits []v1alpha1.Limit) string {
	var valid []v1alpha1.Limit
	taken := names{}
	for _, l := range limits {
		original := l.Name
		l.Name = taken.unique(l.Name)
		if err := validate(&l); err != nil {
			r.note(leftOut, source, "limit %s: %v", original, err)
			continue
		}
		valid = append(valid, l)
	}
	if len(valid) == 0 {
		return ""
	}
	if r.names == nil {
		r.names = map[string]names{}
	}
	if r.names[namespace] == nil {
		r.names[namespace] = names{}
	}
	for part := range slices.Chunk(valid, policy.MaxLimits) {
		meta := metav1.ObjectMeta{Namespace: namespace, Name: r.names[namespace].unique(name)}
		if domain == "" {
			domain = meta.Namespace + "." + meta.Name
		}
		r.Policies = append(r.Policies, v1alpha1.RateLimitPolicy{
			TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion.String(), Kind: "RateLimitPolicy"},
			ObjectMeta: meta, Spec: v1alpha1.RateLimitPolicySpec{Domain: domain, Limits: part},
		})
	}
	return domain
}

// validate returns the first error of a limit. It does not check the name.
func validate(l *v1alpha1.Limit) error {
	named := *l
	named.Name = "imported"
	alone := assemble.Policy(&v1alpha1.RateLimitPolicy{Spec: v1alpha1.RateLimitPolicySpec{Limits: []v1alpha1.Limit{named}}}, nil)
	if errs := policy.Errors(policy.CompilePolicy(&alone)); len(errs) > 0 {
		return fmt.Errorf("%s: %s", strings.TrimPrefix(errs[0].Field, "spec.limits[0]."), errs[0].Message)
	}
	return nil
}

// brief shortens a text for a note.
func brief(text string) string {
	const longest = 200
	if len(text) > longest {
		return strings.ToValidUTF8(text[:longest], "") + "…"
	}
	return text
}

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// names has the names that are taken, each with the last number that was appended to it.
type names map[string]int

// unique turns a text into a valid name that is not taken, and takes it.
func (taken names) unique(text string) string {
	const longest = 55 // of 63 characters, so that a number fits
	base := notInNames.ReplaceAllString(strings.ToLower(text), "-")
	base = strings.Trim(base[:min(len(base), longest)], "-")
	if base == "" {
		base = "imported"
	}
	name := base
	for taken[name] > 0 {
		taken[base]++
		name = fmt.Sprint(base, "-", taken[base])
	}
	taken[name] = 1
	return name
}

// quote returns a text as a literal of CEL.
func quote(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, "\n", `\n`, "\r", `\r`).Replace(text) + "'"
}

func expression(format string, args ...any) v1alpha1.Expression {
	return v1alpha1.Expression(fmt.Sprintf(format, args...))
}

func header(name string) v1alpha1.Expression {
	return expression("request.headers[%s]", quote(strings.ToLower(name)))
}

const clientAddress v1alpha1.Expression = "source.address"

// bucket returns a token bucket. A small one counts exactly, as its single proxy did.
func bucket(name string, key []v1alpha1.Expression, requests int64, per string, burst int64) v1alpha1.Limit {
	const small = 100
	l := v1alpha1.Limit{Name: name, Key: key, Rate: v1alpha1.Rate{Requests: requests, Per: per}, Burst: &burst}
	if requests < small {
		l.Sharing = v1alpha1.SharingExact
	}
	return l
}
