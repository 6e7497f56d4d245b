package exports

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/exp/apidiff"
)

// additions lists each name that the guarded folders have exported since the last release, with the reason why it cannot be
// unexported or below internal. Once released, a name stays for good. Empty the list when you add a release.
var additions = map[string]string{
	"controllers/workload.Input.Partition":            "package controllers holds a rollout by the state of the pods, which workload does not read",
	"controllers/workload.Input.ScaleDownStep":        "package controllers paces a scale-down by the state of the pods, which workload does not read",
	"enforcer.Options.Checkpoints":                    "cmd/enforcer sets it from its flag",
	"enforcer.Options.NoStorageReason":                "only cmd/enforcer looks for a default folder, and the state must say why it has found none",
	"enforcer.Options.StorageIsDefault":               "only cmd/enforcer knows whether a user has named the folder",
	"enforcer/account.Charge.State":                   "package engine corrects the reading of a burst that the owner has rejected",
	"enforcer/account.Meter.ByKnownUsage":             "package ruleset sets it for default limits",
	"enforcer/account.Meter.RefusesRefunds":           "package ruleset tells the store",
	"enforcer/admin.Counts.Checkpoints":               "package state passes it to the metrics",
	"enforcer/admin.Counts.WrongClocks":               "package state fills in the metric",
	"enforcer/backup.Writer.AddRecords":               "package checkpoint has merged its records already, and must save CPU",
	"enforcer/discovery.Endpoint.Terminating":         "a new enforcer waits for pods that are being deleted, and Endpoint is an alias of the internal type",
	"enforcer/discovery.IsReady":                      "the manager reads the endpoints of backends by the same rule as those of enforcers",
	"enforcer/engine.Engine.AwaitCheckpoint":          "package checkpoint restores a pool with it",
	"enforcer/engine.Engine.AwaitedVolumes":           "package checkpoint restores a pool with it",
	"enforcer/engine.Engine.CallerLeft":               "package call tells the engine that it has cancelled a check",
	"enforcer/engine.Engine.OnUnpriced":               "package observe warns of a model without a price",
	"enforcer/engine.Engine.ResumeSeed":               "package checkpoint restores a pool with it",
	"enforcer/engine.Engine.YieldToPools":             "package counts calls it for a default folder",
	"enforcer/engine.Tallies.WithNode":                "package counts stores the hit counts, which the lock of the engine guards",
	"enforcer/expression.Int.MeasuresWork":            "package engine lets only such a cost take the caller's estimate",
	"enforcer/expression.Int.Models":                  "package costs seeks the highest price for a model that has none",
	"enforcer/expression.Lookups.WithMethodOverrides": "packages policy, match and limitsgrpc must agree on the headers that a limit reads",
	"enforcer/gossip.Node.AwaitCheckpoint":            "the engine passes that call on",
	"enforcer/gossip.Node.AwaitedVolumes":             "the engine passes that call on",
	"enforcer/gossip.Node.ResumeSeed":                 "the engine passes that call on",
	"enforcer/gossip.Node.YieldToPools":               "the engine passes that call on",
	"enforcer/gossipkey.Key.IsPlain":                  "package seal must tell the line plain of a key file from a secret",
	"enforcer/hold.Ask.AwaitReturn":                   "package engine knows the caller's timeout",
	"enforcer/hold.Node.Doubted":                      "package engine passes it to the answer",
	"enforcer/hold.ReturnTime":                        "the tests of other packages wait that long",
	"enforcer/httpcheck.Usage.Expected":               "package limitsgrpc checks a reservation by the same rules",
	"enforcer/inspect.Finding.Method":                 "the plugin shows the reading of the method",
	"enforcer/lease.Charge.DeniedAt":                  "package engine lets a request wait for returned tokens",
	"enforcer/lease.Node.HasPeers":                    "without peers, package engine waits for no returned tokens",
	"enforcer/match.Finding.Method":                   "package inspect shows the reading of the method",
	"enforcer/policy.Meter.AsksInBursts":              "package ruleset makes the rules of approvals",
	"enforcer/policy.Meter.HasDefaultSharing":         "package ruleset tells the store",
	"enforcer/report.Checkpoints":                     "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Bytes":               "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Full":                "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Problem":             "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Restored":            "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Restoring":           "enforcers tell the manager about their checkpoints",
	"enforcer/report.Checkpoints.Saves":               "enforcers tell the manager about their checkpoints",
	"enforcer/report.CheckpointsFail":                 "enforcers tell the manager about their checkpoints",
	"enforcer/report.CheckpointsFull":                 "enforcers tell the manager about their checkpoints",
	"enforcer/report.State.Checkpoints":               "enforcers tell the manager about their checkpoints",
	"enforcer/report.State.HandingOver":               "the manager reads it to pace a scale-down",
	"enforcer/report.State.WrongClocks":               "the manager reads it for the status of a pool",
	"enforcer/request.Answer.WaitedForSlot":           "package call does not count that wait against the time for other owners",
	"enforcer/request.NoPrice":                        "package engine refuses a model without a price, and package observe warns of it",
	"enforcer/request.Request.Usage":                  "front ends pass the usage of a reservation to the engine",
	"enforcer/request.Response.RequestedModel":        "front ends pass it to the engine, for a response whose model has no price",
}

// guarded has the folders whose packages are public only because they were released that way.
var guarded = []string{"enforcer", "controllers", "plugin"}

// judgeAdditions returns a problem for each new name without a reason, and for each listed name that is not new.
func judgeAdditions(released, current *apidiff.Module, reasons map[string]string) (problems []string) {
	before := guardedNames(released)
	after := guardedNames(current)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if !before[name] && strings.TrimSpace(reasons[name]) == "" {
			problems = append(problems, name+" is newly exported: unexport it, move it below internal, or list it in additions with its reason")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if before[name] || !after[name] {
			problems = append(problems, name+" is not new: delete it from additions")
		}
	}
	return problems
}

// guardedNames returns the exported names of the guarded folders, such as enforcer/limit.Span.Duration.
func guardedNames(api *apidiff.Module) map[string]bool {
	all := map[string]bool{}
	for _, p := range api.Packages {
		dir := strings.TrimPrefix(p.Path(), module+"/")
		if top, _, _ := strings.Cut(dir, "/"); !slices.Contains(guarded, top) {
			continue
		}
		for _, name := range p.Scope().Names() {
			if !token.IsExported(name) {
				continue
			}
			all[dir+"."+name] = true
			for _, member := range ownMembers(p.Scope().Lookup(name)) {
				all[dir+"."+name+"."+member.Name()] = true
			}
		}
	}
	return all
}

// ownMembers returns the exported fields and methods of a type, also of an alias. It omits those that a dependency declares.
func ownMembers(object types.Object) []types.Object {
	if _, isType := object.(*types.TypeName); !isType {
		return nil
	}
	all := fieldsOf(object.Type(), map[*types.Struct]bool{})
	for _, receiver := range []types.Type{object.Type(), types.NewPointer(object.Type())} {
		for method := range types.NewMethodSet(receiver).Methods() {
			all = append(all, method.Obj())
		}
	}
	return slices.DeleteFunc(all, func(member types.Object) bool {
		return !member.Exported() || member.Pkg() == nil || !strings.HasPrefix(member.Pkg().Path(), module)
	})
}

// fieldsOf returns the fields of a struct, including the promoted ones.
func fieldsOf(t types.Type, seen map[*types.Struct]bool) (all []types.Object) {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for field := range s.Fields() {
		all = append(all, field)
		if field.Embedded() {
			all = append(all, fieldsOf(field.Type(), seen)...)
		}
	}
	return all
}

func TestANewNameNeedsAReason(t *testing.T) {
	const old = "type T struct{}\n"
	for name, c := range map[string]struct {
		dir, source string
		reasons     map[string]string
		want        []string
	}{
		"an unexported name": {"plugin", old + "func f() {}", nil, nil},
		"a function":         {"plugin", old + "func F() {}", nil, []string{"plugin.F"}},
		"a method":           {"plugin", old + "func (*T) M() {}", nil, []string{"plugin.T.M"}},
		"a promoted field":   {"plugin", "type T struct{ *t }\ntype t struct{ F int }", nil, []string{"plugin.T.F"}},
		"a package":          {"enforcer/new", "type I interface{ M() }", nil, []string{"enforcer/new.I", "enforcer/new.I.M"}},
		"below internal":     {"enforcer/internal/new", old, nil, nil},
		"the Go client":      {"client", old, nil, nil},
		"a reason":           {"plugin", old + "const C = 1", map[string]string{"plugin.C": "cmd needs it"}, nil},
		"an empty reason":    {"plugin", old + "const C = 1", map[string]string{"plugin.C": ""}, []string{"plugin.C"}},
		"an outdated list":   {"plugin", old, map[string]string{"plugin.C": "gone", "plugin.T": "released"}, []string{"plugin.C", "plugin.T"}},
	} {
		var got []string
		for _, problem := range judgeAdditions(apiOf(t, "plugin", old), apiOf(t, c.dir, c.source), c.reasons) {
			got = append(got, strings.Fields(problem)[0])
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: the refused names differ (-want +got):\n%s", name, diff)
		}
	}
}

// apiOf returns the API of a module with one package.
func apiOf(t *testing.T, dir, declarations string) *apidiff.Module {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "p.go", "package p\n"+declarations, 0)
	if err != nil {
		t.Fatal(err)
	}
	p, err := new(types.Config).Check(module+"/"+dir, positions, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return public([]*types.Package{p})
}
