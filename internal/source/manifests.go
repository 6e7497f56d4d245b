package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// Input selects manifests, like the flags -f, -R and -n of kubectl.
type Input struct {
	Paths     []string // files, folders, or "-" for Stdin
	Stdin     io.Reader
	Recursive bool
	Namespace string // for objects without one; "" means default

	// UsePools gives each policy the settings of its EnforcerPool, as in a cluster. Otherwise pools are skipped, as by Files.
	UsePools bool
}

// Manifests is the content of an Input.
type Manifests struct {
	Documents []*policy.Document                // the valid policies of each pool, ordered by pool
	Pools     map[string]*v1alpha1.EnforcerPool // by name; only with UsePools
	Origins   map[types.NamespacedName]Origin   // of all policies

	Invalid error // names each object that a cluster would reject
	Empty   error // names each path without any Kubernetes object

	Subfolders     []string // that were skipped
	UnusedDefaults bool     // a skipped pool has spec.defaults
	LeftOut        []string // other skipped files and objects, with reasons
}

// Origin is what the manifest of a policy says beyond its document.
type Origin struct {
	Pool          string // of poolRef, also without UsePools
	GuessedDomain bool   // it has neither a namespace nor a domain, so Input.Namespace decides
}

// Read reads manifests once. It returns an error only if it cannot read a path.
func Read(ctx context.Context, in Input) (*Manifests, error) {
	s, err := policySchema()
	if err != nil {
		return nil, err
	}
	r := manifestReader{in: in, parser: parser{schema: s, namespace: in.Namespace}}
	for _, path := range in.Paths {
		if err := r.read(ctx, path); err != nil {
			return nil, err
		}
	}
	r.reject(duplicates(r.policies)...)
	r.decodePools()
	r.assemble()
	for _, l := range r.parser.leftOut {
		r.out.LeftOut = append(r.out.LeftOut, l.String())
	}
	return &r.out, nil
}

// manifestReader is the state of one call of Read.
type manifestReader struct {
	in       Input
	parser   parser
	visited  []fs.FileInfo // below the current one of Input.Paths
	policies []located
	out      Manifests
}

func (r *manifestReader) reject(errs ...error) {
	r.out.Invalid = errors.Join(r.out.Invalid, errors.Join(errs...))
}

const stdinName = "standard input"

// read reads one of Input.Paths.
func (r *manifestReader) read(ctx context.Context, path string) (err error) {
	r.visited = nil
	before := r.parser.objects
	if path == "-" {
		path = stdinName
		err = r.readStdin(ctx)
	} else {
		err = r.readFiles(ctx, filepath.Clean(path))
	}
	if r.parser.objects == before {
		empty := fmt.Errorf("%s has no Kubernetes objects: if a command renders them, check that it succeeded", path)
		r.out.Empty = errors.Join(r.out.Empty, empty)
	}
	return err
}

func (r *manifestReader) readStdin(ctx context.Context) error {
	if r.in.Stdin == nil {
		return errors.New("there is no standard input: name a file instead of -")
	}
	content, err := textfile.ReadAll(stdinName, r.in.Stdin)
	if err != nil {
		return err
	}
	r.parse(ctx, stdinName, content)
	return nil
}

// A file for kubectl sluice test has such a name and such a field. The name alone would hide a policy in load_test.yaml.
var (
	testName  = regexp.MustCompile(`(?i)_test\.ya?ml$`)
	testField = regexp.MustCompile(`(?m)^tests:`)
)

// readFiles reads a file or a folder.
func (r *manifestReader) readFiles(ctx context.Context, path string) error {
	if r.isRevisit(path) {
		return nil
	}
	files, others, err := list(path)
	if err != nil {
		return err
	}
	for _, file := range files {
		content, err := textfile.ReadFile(file.path)
		if err != nil {
			return err
		}
		if r.in.Recursive && testName.MatchString(file.path) && testField.Match(content) {
			continue
		}
		r.parse(ctx, file.path, content)
	}
	for _, other := range others {
		switch {
		case other.reason != subfolderReason:
			r.parser.leftOut = append(r.parser.leftOut, other)
		case !r.in.Recursive:
			r.out.Subfolders = append(r.out.Subfolders, other.at)
		default:
			if err := r.readFiles(ctx, other.at); err != nil {
				return err
			}
		}
	}
	return nil
}

// isRevisit notes a path, and reports whether it was read before. Links can form a cycle.
func (r *manifestReader) isRevisit(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false // list reports it
	}
	if slices.ContainsFunc(r.visited, func(v fs.FileInfo) bool { return os.SameFile(v, info) }) {
		return true
	}
	r.visited = append(r.visited, info)
	return false
}

func (r *manifestReader) parse(ctx context.Context, name string, content []byte) {
	found, err := r.parser.parse(ctx, name, content)
	r.policies = append(r.policies, found...)
	r.reject(err)
}

// decodePools does not validate the pools: only a few of their fields affect policies.
func (r *manifestReader) decodePools() {
	r.out.Pools = map[string]*v1alpha1.EnforcerPool{}
	for _, raw := range r.parser.pools {
		pool := &v1alpha1.EnforcerPool{}
		err := runtime.DefaultUnstructuredConverter.FromUnstructured(raw.object, pool)
		switch {
		case !r.in.UsePools:
			r.out.UnusedDefaults = r.out.UnusedDefaults || pool.Spec.Defaults != nil
		case err != nil:
			r.reject(prefix(raw.at, err))
		case r.out.Pools[pool.Name] != nil:
			r.reject(fmt.Errorf("%s: EnforcerPool %s is defined twice: keep one, or check each cluster separately", raw.at, pool.Name))
		default:
			r.out.Pools[pool.Name] = pool
		}
	}
}

// assemble builds the document of each pool that has policies.
func (r *manifestReader) assemble() {
	byPool := map[string][]located{}
	r.out.Origins = map[types.NamespacedName]Origin{}
	for _, p := range r.policies {
		pool := v1alpha1.DefaultPool
		if r.in.UsePools {
			pool = p.Pool()
		}
		if _, seen := r.out.Origins[nameOf(&p)]; !seen { // a duplicate is already rejected
			byPool[pool] = append(byPool[pool], p)
		}
		r.out.Origins[nameOf(&p)] = Origin{Pool: p.Pool(), GuessedDomain: p.lacksNamespace && p.Spec.Domain == ""}
	}
	for _, name := range slices.Sorted(maps.Keys(byPool)) {
		in := assemble.Input{Pool: name}
		if pool := r.out.Pools[name]; pool != nil {
			in.Defaults = pool.Spec.Defaults
			in.Protection = pool.Spec.Protection
			in.Domains = pool.Spec.Domains
		}
		a := assembleLocated(in, byPool[name])
		r.out.Documents = append(r.out.Documents, a.document)
		r.reject(a.invalid, a.overBudget)
	}
}
