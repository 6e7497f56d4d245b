package main

import "testing"

func TestTheFlagsAndExitCodesOfDiff(t *testing.T) {
	a := policyNamed("a")
	enterFolder(t, map[string]string{"old/a.yaml": a, "old/team/b.yaml": policyNamed("b"), "other.yaml": otherKinds})
	for _, c := range []invocation{
		{"diff --strict --old old/a.yaml -f -", a + otherKinds, 0, "Compared 1 old limit with 1 new limit: 0 changes to review.\n"},
		{"diff -o json --old old/a.yaml -f -", a, 0, `"changes": []`},
		{"diff -R --old old -f -", a, 0, "REMOVED default/b/quota"},
		{"diff --strict -n shop -R --old old -f -", a, 3, "REMOVED shop/b/quota"},
		{"diff --old old -f -", a, 0, "old/team: add -R"},
		{"diff --strict --old old -f -", a, 1, "does not allow skipped subfolders"},
		{"diff --strict --old other.yaml -f -", a, 0, "0 old limits"},
		{"diff --strict --old - -f other.yaml", a, 3, "0 new limits"},
		{"diff --old - -f other.yaml", otherKinds, 1, "neither --old nor -f"},
		{"diff --old old/a.yaml -f -", brokenPolicy("c"), 1, "correct these errors first"},
		{"diff --strict --old - -f old/a.yaml", brokenPolicy("a"), 0, "not compared"},
		{"diff --strict --old - -f old/a.yaml", a + a, 0, "keep one of them"},
		{"diff --strict --old - -f old/a.yaml", brokenPolicy("a") + policyNamed("b"), 3, "default/b/quota"},
		{"diff --old - -f old/a.yaml", "", 1, "--old: standard input has no Kubernetes objects"},
		{"diff --old - -f old/a.yaml", "Error: no chart", 1, "has no Kubernetes objects"},
		{"diff --old old/a.yaml -f -", "", 1, "-f: standard input has no Kubernetes objects"},
		{"diff --old - -f -", a, 1, "only once"},
		{"diff -f old", "", 2, "name both versions"},
	} {
		c.check(t)
	}
}
