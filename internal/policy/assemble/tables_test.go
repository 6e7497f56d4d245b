package assemble

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestATableNeedsADatabaseABudgetAndNoGuests(t *testing.T) {
	previous := document(resource("shop/p", 1, 0, "", good))
	p := resource("shop/p", 2, 0, "", "row['org']")
	p.Spec.Table = &v1alpha1.TableRef{Name: "customers", Key: "jwt['sub']"}
	shop := []v1alpha1.TableBudget{{Namespace: "shop"}}
	blog := []v1alpha1.TableBudget{{Namespace: "blog"}}
	for want, tables := range map[string]*Tables{
		"has no database":                      {Budgets: shop},
		"has guests":                           {Database: true, Guests: true, Budgets: shop},
		"add {namespace: shop} to spec.tables": {Database: true, Budgets: blog},
	} {
		_, o := only(Input{Tables: tables, Previous: previous}, p)
		if o.Reason != v1alpha1.ReasonTableNotAllowed || !strings.Contains(o.Message, want) || o.InForce != 1 {
			t.Errorf("%+v, want %q and the last good version", o, want)
		}
	}
	for _, tables := range []*Tables{nil, {Database: true, Budgets: shop}, {Database: true, AnyNamespace: true}} {
		if _, o := only(Input{Tables: tables}, p); !o.Accepted() {
			t.Errorf("%+v: %+v", tables, o)
		}
	}
}

func TestWithoutADatabaseNotifyAtHasAWarning(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	l := &p.Spec.Limits[0]
	l.Algorithm = v1alpha1.AlgorithmFixedWindow
	l.Rate.Per = "Month"
	l.NotifyAt = []int32{80}
	for _, database := range []bool{false, true} {
		if _, o := only(Input{Tables: &Tables{Database: database}}, p); !o.Accepted() || strings.Contains(o.Unnotified, "notifyAt has no effect (per-client)") == database {
			t.Errorf("database %v: %+v", database, o)
		}
	}
}

func TestCreditsNeedStorageAndAreExactWhateverThePoolSays(t *testing.T) {
	p := resource("shop/p", 1, 0, "", "row['org']")
	p.Spec.Table = &v1alpha1.TableRef{Name: "customers", Key: "jwt['sub']"}
	l := &p.Spec.Limits[0]
	l.Algorithm = v1alpha1.AlgorithmFixedWindow
	l.Rate.Per = "Month"
	l.Credits = &v1alpha1.Credits{Bought: "int(row['bought'])"}
	if _, o := only(Input{LacksStorage: true}, p); o.Accepted() || !strings.Contains(o.Message, "spec.limits[0].credits: the enforcer stores no counts") {
		t.Errorf("without storage: %+v", o)
	}
	if _, o := only(Input{}, p); !o.Accepted() {
		t.Errorf("with storage: %+v", o)
	}
	if got := Policy(&p, &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingLocal}).Limits[0]; got.Sharing != "Exact" || got.Refunds != "Deny" {
		t.Errorf("the limit has sharing %q and refunds %q, want Exact and Deny", got.Sharing, got.Refunds)
	}
}
