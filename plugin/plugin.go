// Package plugin implements the commands of kubectl sluice. They show what the enforcers of a
// cluster do, and why. Calls go through the API server, with the permissions of the user.
package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// DefaultPoolNamespace is the usual namespace of the operator and its pools.
const DefaultPoolNamespace = "sluice-system"

// Options say which enforcers to ask, and how to write the answers.
type Options struct {
	// Namespace is the namespace of the policies. The default is that of the kubeconfig's
	// context, or all namespaces with Enforcers. Policies in files get it if they have none.
	Namespace string

	// Kubeconfig, Context, As and AsGroups select the API server and the user, as in kubectl.
	Kubeconfig, Context, As string
	AsGroups                []string

	// PoolNamespace is the namespace of the pools. Pool is the pool to ask if no policy selects
	// one.
	PoolNamespace, Pool string

	// ServiceAccount is an account in Namespace, whose token the enforcers of a protected pool get.
	// By default, the plugin selects an account that the user's roles allow.
	ServiceAccount string

	// Enforcers are URLs of admin ports, to call instead of the enforcers of a cluster.
	Enforcers []string

	// CertificateAuthority is a PEM file with the authority that signed the certificates of
	// Enforcers. TLSServerName is the name in these certificates. The defaults are the
	// authorities of the system and the host of each URL.
	CertificateAuthority, TLSServerName string

	// Output is the format: "" for text and "json" for JSON.
	Output string

	// Out receives the output. Terminal reports whether Out is a terminal, which can show
	// colours and be overwritten.
	Out      io.Writer
	Terminal bool

	// Err receives progress and notes. It may be nil. ErrTerminal reports whether it is a terminal.
	Err         io.Writer
	ErrTerminal bool

	// In is the standard input, for logs and policies. It may be nil. InTerminal reports whether it is a terminal.
	In         io.Reader
	InTerminal bool
}

// Command is a command of the plugin: Explain, Try, Why, Top, Shares, Keys, Requests, Members,
// Stored, Console, Backup, Restore, LoadTable, Replay, Suggest, Test, Diff, Import or Compare.
type Command interface {
	run(ctx context.Context, o *Options) error
}

// Run runs a command. Its errors name what is wrong and what to do.
func Run(ctx context.Context, o Options, c Command) error {
	err := o.validate()
	if err == nil {
		err = c.run(ctx, &o)
	}
	if forbidden(err) {
		return fmt.Errorf("%w\nconfig/rbac/users.yaml has the required roles: bind them in the namespace of the policies and in %s\n"+
			"With only edit in a namespace, you can inspect its policies unless their pool has spec.protection Open, "+
			"the warning BindingFailed, or spec.teamSubjects without you and your namespace's ServiceAccounts", err, o.PoolNamespace)
	}
	return err
}

// validate returns an error if an option is invalid.
func (o *Options) validate() error {
	if o.Output != "" && o.Output != outputJSON {
		return fmt.Errorf("-o %s: write json, or remove it", o.Output)
	}
	if len(o.Enforcers) == 0 && o.CertificateAuthority+o.TLSServerName != "" {
		return errors.New("--certificate-authority and --tls-server-name need --enforcer: for the API server, the kubeconfig has these settings")
	}
	return nil
}

const outputJSON = "json"

// writeJSON writes a value as indented JSON.
func (o *Options) writeJSON(v any) error {
	e := json.NewEncoder(o.Out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// pool returns the enforcers of a pool, for a command about all namespaces.
func (o *Options) pool(ctx context.Context) ([]enforcer, error) {
	where, err := o.connect()
	if err != nil {
		return nil, err
	}
	return where.pool(ctx, false)
}

// connect returns the pools of a cluster, or the enforcers of --enforcer.
func (o *Options) connect() (pools, error) {
	if len(o.Enforcers) > 0 {
		return newDirect(o)
	}
	return newCluster(o)
}

// pools finds the enforcers of policies.
type pools interface {
	// find returns a policy and its enforcers.
	find(ctx context.Context, policy string) (*target, error)

	// attach completes the namespace and the Gateway of an attachment, and returns its enforcers.
	attach(ctx context.Context, a *attachment) ([]enforcer, error)

	// pool returns the enforcers of Options.Pool. With team, it is enough if they show only the
	// namespace of the policies.
	pool(ctx context.Context, team bool) ([]enforcer, error)

	// scopes returns the enforcers of one policy. With "" for the policy, it returns those of
	// all policies in the namespace, or in all namespaces.
	scopes(ctx context.Context, policy string, all bool) ([]scope, error)
}

// scope is the enforcers of one pool, and a selection of its policies.
type scope struct {
	enforcers []enforcer
	selects   func(namespace, policy string) bool // whether the policy is selected
	problem   error                               // why the enforcers could not be found
}

// target is a policy and its enforcers.
type target struct {
	namespace, policy, domain string
	hasTargets                bool // in spec.targetRefs
	enforcers                 []enforcer
}
