package changes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/source"
	"github.com/sluice-dev/sluice/plugin/internal/changes"
)

// The tests of plugin/internal/policytest compare the verdicts with a real engine.

const manifests = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: api, namespace: shop}
spec:
  poolRef: {name: main}
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart, sectionName: pay}]
  table: {name: customers, key: source.address}
  limits:
  - {name: quota, key: ["row['org']"], rate: {requests: 10, per: 1h}}
---
apiVersion: sluice.dev/v1alpha1
kind: EnforcerPool
metadata: {name: main, namespace: sluice-system}
spec:
  gateways: [{namespace: edge, name: public}]
  storage: {postgres: {secretRef: {name: db}, poolName: europe}}
`

func read(t *testing.T, text string) *source.Manifests {
	t.Helper()
	m, err := source.Read(t.Context(), source.Input{Paths: []string{"-"}, Stdin: strings.NewReader(text), UsePools: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Invalid, m.Empty); err != nil {
		t.Fatal(err)
	}
	return m
}

func edited(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(manifests) }

func TestEachChangeSaysWhatToWrite(t *testing.T) {
	withoutPool, _, _ := strings.Cut(manifests, "---")
	renamed := func(name, fields string) string {
		return edited("name: api", "name: "+name, "quota", "quota, formerly: {policy: api}"+fields)
	}
	banning := edited("quota", "quota, ban: 1h")
	prepaid := func(name, fields string) string {
		return edited("quota", name+", algorithm: FixedWindow, credits: {bought: \"int(row['n'])\""+fields+"}")
	}
	raised := func(day string) string {
		return edited("quota", "quota, ban: 1h, overrides: [{key: [a], rate: {requests: 50, per: 1h}, until: '"+day+"T00:00:00Z'}]")
	}
	for name, c := range map[string]struct{ old, next, want string }{
		"remove a raise early":  {raised("2027-03-02"), banning, "Set its until to now"},
		"end a raise early":     {raised("2027-03-02"), raised("2027-02-28"), ""},
		"remove an ended raise": {raised("2027-02-28"), banning, ""},
		"rename a limit":        {manifests, edited("quota", "hourly"), "formerly: {limit: quota}"},
		"rename credits":        {prepaid("quota", ""), prepaid("hourly", ""), "all their spent credits back"},
		"keep credits":          {prepaid("quota", ""), prepaid("hourly, formerly: {limit: quota}", ""), ""},
		"another pack":          {prepaid("quota", `, pack: "row['a']"`), prepaid("quota", `, pack: "row['b']"`), `Keep pack: "row['a']"`},
		"rename and raise":      {manifests, edited("quota", "hourly", "10", "20"), "formerly: {limit: quota}"},
		"rename a policy":       {manifests, edited("name: api", "name: web"), "formerly: {policy: api}"},
		"rename both":           {manifests, edited("name: api", "name: web", "quota", "hourly"), "hourly: formerly: {policy: api, limit: quota}"},
		"rename again":          {edited("quota", "second, formerly: {limit: quota}"), edited("quota", "third, formerly: {limit: second}"), "third: formerly: {limit: quota}"},
		"drop formerly":         {edited("quota", "quota, formerly: {policy: first}"), manifests, "formerly: {policy: first}"},
		"a stray formerly":      {manifests, edited("quota", "quota, formerly: {limit: other}"), "remove formerly"},
		"a number as a name":    {edited("name: api", "name: '2029'"), manifests, `formerly: {policy: "2029"}`},
		"another limit":         {manifests, edited("quota", "short", "1h", "1s"), "Restore it"},
		"a minute for a month":  {edited("1h}", "Month}, algorithm: FixedWindow"), edited("1h}", "1m}, algorithm: FixedWindow"), "Keep rate.per: Month"},
		"another namespace":     {manifests, edited("shop", "store"), "metadata.namespace: shop"},
		"another pool":          {manifests, edited("{name: main}", "{name: other}"), "spec.poolRef.name: main"},
		"another key":           {manifests, edited("org", "team"), `key: ["row['org']"]`},
		"another table":         {manifests, edited("customers", "users"), "spec.table: {name: customers"},
		"another rule":          {manifests, edited("pay", "list"), "no longer targets httproute/cart/pay"},
		"the whole route":       {manifests, edited(", sectionName: pay", ""), ""},
		"remove the pool":       {manifests, withoutPool, "REMOVED EnforcerPool main"},
		"add the pool":          {withoutPool, manifests, ""},
		"move the pool":         {manifests, edited("sluice-system", "limits"), "metadata.namespace: sluice-system"},
		"another Gateway":       {manifests, edited("public", "private"), "Gateway edge/public"},
		"remove storage":        {manifests, edited("storage:", "#"), "Keep spec.storage."},
		"add storage":           {edited("storage:", "#"), manifests, ""},
		"switch to volumes":     {manifests, edited("storage:", "storage: {} #"), ""},
		"another poolName":      {manifests, edited("europe", "eu"), "poolName: europe"},
		"a first poolName":      {edited(", poolName: europe", ""), manifests, "status.postgresPoolName"},
		"Local":                 {manifests, edited("quota", "quota, sharing: Local"), "leave sharing out"},
		"rename with when":      {manifests, renamed("second", ", when: ['true']"), ""},
		"rename twice":          {renamed("second", ""), renamed("third", ""), ""},
		"twice, with when":      {renamed("second", ""), renamed("third", ", when: ['true']"), "BLOCKED shop/second/quota"},
		"revert with an edit":   {renamed("second", ", when: ['true']"), manifests, "delete the policy second"},
		"earlier counts":        {manifests, edited("storage: {", "storage: {keepCounts: Earlier, "), "keepCounts: Current"},
		"set resetToJoin":       {manifests, edited("europe", "europe, resetToJoin: true"), "RESET EnforcerPool main"},
	} {
		t.Run(name, func(t *testing.T) {
			found, err := changes.Between(read(t, c.old), read(t, c.next), time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC))
			wantCount := min(1, len(c.want))
			if err != nil || len(found) != wantCount || !strings.Contains(fmt.Sprint(found), c.want) {
				t.Errorf("got %v, %v; want %d with %q", found, err, wantCount, c.want)
			}
		})
	}
}
