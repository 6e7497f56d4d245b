package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// suite is a test file with its policies.
type suite struct {
	*testfile.File
	snapshot     *policy.Snapshot
	withoutTable []*policy.Policy
}

// loadSuite reads a test file, and makes its tests ready to run. If policies is nil, it reads those that the file names.
func (c Test) loadSuite(ctx context.Context, o *Options, path string, policies *policyFiles) (*suite, error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s := &suite{}
	if s.File, err = testfile.Parse(path, text); err != nil {
		return nil, err
	}
	if policies == nil {
		if policies, err = s.readPolicies(ctx, o, path, c.Recursive); err != nil {
			return nil, err
		}
	}
	if s.snapshot, err = policies.compile(0); err != nil { // each test has its own clock
		return nil, s.Policies[0].Errorf("%w", err)
	}
	if err := s.loadTables(ctx, o); err != nil {
		return nil, err
	}
	for i := range s.Tests {
		for j := range s.Tests[i].Steps {
			if err := s.prepare(&s.Tests[i].Steps[j]); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// readPolicies reads the policies that the test file at path names.
func (s *suite) readPolicies(ctx context.Context, o *Options, path string, recursive bool) (*policyFiles, error) {
	var paths []string
	for _, p := range s.Policies {
		paths = append(paths, pathOf(p))
		if pathOf(p) == filepath.Dir(path) {
			return nil, p.Errorf("this folder also has the test, which is no policy: list the files, or move the test to a subfolder")
		}
	}
	read, err := readPolicies(ctx, o, paths, recursive)
	if err != nil {
		if unreadable, ok := errors.AsType[*fs.PathError](errors.Unwrap(err)); ok { // the place already says "policies"
			err = unreadable
		}
		return nil, s.Policies[0].Errorf("%w", err)
	}
	hasThisTest := func(folder string) bool { return folder == filepath.Dir(path) }
	read.subfolders = slices.DeleteFunc(read.subfolders, hasThisTest)
	read.noteSkipped(o)
	return read, nil
}

// pathOf returns a path that a test file gives relative to itself.
func pathOf(v testfile.Value) string {
	if filepath.IsAbs(v.Text) {
		return v.Text
	}
	return filepath.Join(filepath.Dir(v.File), v.Text)
}

// loadTables loads the tables as --table does, and shows only the warnings among its notes.
func (s *suite) loadTables(ctx context.Context, o *Options) error {
	var flags []string
	for _, t := range s.Tables {
		flags = append(flags, t.Name+"="+pathOf(t.Path))
	}
	files, err := tablefile.ParseFiles(flags)
	if err == nil {
		l := tableLoader{words: ofTestFile, note: func(string) {}, warn: func(text string) { o.note(printable(text)) }}
		s.withoutTable, err = l.load(ctx, s.snapshot, files)
	}
	if err != nil {
		at := s.Tables[0].Path.Place
		at.Field = "tables"
		return at.Errorf("%w", err)
	}
	return nil
}

// prepare completes the domain of a step and the names of its limits. It rejects a step that could only pass by accident.
func (s *suite) prepare(step *testfile.Step) error {
	r := step.Request
	e := &step.Expect
	if err := s.address(r); err != nil {
		return r.Errorf("%w", err)
	}
	var limits []*policy.CompiledLimit
	if d := s.snapshot.Domain(r.Domain); d != nil {
		limits = d.Limits
	}
	if len(limits) == 0 && e.Outcome != request.NotLimited.String() {
		return r.Errorf("no policy applies to %s: write %s, or expect outcome: not_limited", domainText(r.Domain), s.choices())
	}
	if err := s.checkInputs(r, limits); err != nil {
		return err
	}
	if err := checkFrontEnd(s.FrontEnd, r, limits); err != nil {
		return r.Errorf("%w", err)
	}
	if s.FrontEnd != nil && s.FrontEnd.Name == "http-api" { // a program sends only the headers that it names
		r.ProxyHeaders = nil
	}
	if s.FrontEnd != nil && s.FrontEnd.Name == "forward-auth" { // the proxy asks without the body
		delete(r.ProxyHeaders, "content-length")
	}
	r.FrontEnd = s.FrontEnd
	r.Fields.JWT = deliveredClaims(r.Fields.JWT, s.FrontEnd, isAttached(s.snapshot, r.Domain))
	if e.Limit.Text != "" {
		if l, err := completeName(&e.Limit, limits); err != nil {
			return err
		} else if l.Shadow() {
			return e.Limit.Errorf("%s is in mode Shadow, so it never denies: write wouldDeny instead of limit", e.Limit.Text)
		}
	}
	for i := range e.WouldDeny {
		if l, err := completeName(&e.WouldDeny[i], limits); err != nil {
			return err
		} else if !l.Shadow() {
			return e.WouldDeny[i].Errorf("%s is not in mode Shadow: write limit instead of wouldDeny", e.WouldDeny[i].Text)
		}
	}
	for i := range e.Remaining {
		if _, err := completeName(&e.Remaining[i].Limit, withCredits(limits)); err != nil {
			return err
		}
	}
	return nil
}

// withCredits returns some limits, and those that count their credits.
func withCredits(limits []*policy.CompiledLimit) (all []*policy.CompiledLimit) {
	for _, l := range limits {
		all = append(all, l)
		if l.Credits != nil {
			all = append(all, l.Credits.Limit)
		}
	}
	return all
}

// checkInputs returns an error if one of some limits would lack its table, or would ignore the claims of a request.
func (s *suite) checkInputs(r *testfile.Request, limits []*policy.CompiledLimit) error {
	for i := range s.snapshot.Document.Policies {
		p := &s.snapshot.Document.Policies[i]
		switch {
		case !slices.ContainsFunc(limits, func(l *policy.CompiledLimit) bool {
			return l.Quota.Namespace == p.Namespace && l.Quota.Policy == p.Name
		}):
		case slices.Contains(s.withoutTable, p):
			return r.Errorf("policy %s reads the table %s: add tables: {%[2]s: FILE} to the file", p, p.Table.Name)
		case p.Issuer != "" && len(r.Fields.JWT) > 0 && r.Fields.JWT["iss"] == nil:
			return r.Errorf("policy %s reads only the tokens of its issuer: add iss: %q to claims", p, p.Issuer)
		}
	}
	return nil
}

// selectors returns the targets of the policies, and the domains of those without targets.
func (s *suite) selectors() (targets, domains []string) {
	for i := range s.snapshot.Document.Policies {
		p := &s.snapshot.Document.Policies[i]
		targets = append(targets, p.TargetNames()...)
		if len(p.Targets) == 0 {
			domains = append(domains, p.Domain)
		}
	}
	return distinct(targets), distinct(domains)
}

// choices lists the fields that select some policy.
func (s *suite) choices() string {
	var all []string
	targets, domains := s.selectors()
	for _, t := range targets {
		all = append(all, "target: "+t)
	}
	for _, d := range domains {
		all = append(all, "domain: "+d)
	}
	return strings.Join(all, " or ")
}

// address sets the domain of a request. A request that selects no policies gets the only target or domain.
func (s *suite) address(r *testfile.Request) (err error) {
	if r.Target+r.Domain == "" {
		targets, domains := s.selectors()
		if len(targets)+len(domains) > 1 {
			return fmt.Errorf("the policies apply to different requests: add %s", s.choices())
		}
		r.Target, r.Domain = strings.Join(targets, ""), strings.Join(domains, "")
	}
	switch {
	case r.Target == "" && r.Namespace+r.Gateway != "":
		return errors.New("namespace and gateway belong to a target: remove them, or write a target such as httproute/cart")
	case r.Target != "" && r.Domain != "":
		return errors.New("target and domain both select policies: remove one")
	case r.Target != "" && r.Fields.Descriptors != nil:
		return errors.New("no Gateway sends descriptors: remove them, or write a domain")
	case r.Target != "":
		r.Domain, err = s.domainOf(r)
		r.Target = ""
		r.Namespace = ""
		r.Gateway = "" // later steps may have the same request
	}
	return err
}

// domainOf returns the domain of a request's target. If all policies are in one namespace, that is the default.
func (s *suite) domainOf(r *testfile.Request) (string, error) {
	var namespaces []string
	var policies []report.Policy
	for i := range s.snapshot.Document.Policies {
		p := &s.snapshot.Document.Policies[i]
		namespaces = append(namespaces, p.Namespace)
		policies = append(policies, report.Policy{Namespace: p.Namespace, Targets: p.TargetNames()})
	}
	namespace := r.Namespace
	if len(distinct(namespaces)) == 1 {
		namespace = cmp.Or(namespace, namespaces[0])
	}
	a, err := parseTarget(r.Target, namespace, r.Gateway, ofTestFile)
	if err == nil {
		err = a.complete(policies)
	}
	if err != nil {
		return "", err
	}
	return a.route().Domain(), nil
}

// completeName finds one of some limits by [[NAMESPACE/]POLICY/]LIMIT, and replaces the name by the full one.
func completeName(name *testfile.Value, limits []*policy.CompiledLimit) (found *policy.CompiledLimit, _ error) {
	var all, matching []string
	for _, l := range limits {
		full := l.Quota.Namespace + "/" + l.Quota.Policy + "/" + l.Quota.Name()
		all = append(all, l.Quota.Name())
		if strings.HasSuffix("/"+full, "/"+name.Text) {
			found = l
			matching = append(matching, full)
		}
	}
	matching = distinct(matching)
	switch {
	case len(limits) == 0:
		return nil, name.Errorf("no policy applies to the request: remove the field")
	case len(matching) == 0:
		return nil, name.Errorf("the request's policies have no limit %q: write one of %s", name.Text, strings.Join(distinct(all), ", "))
	case len(matching) > 1:
		return nil, name.Errorf("several limits have the name %q: write one of %s", name.Text, strings.Join(matching, ", "))
	}
	name.Text = matching[0]
	return found, nil
}
