package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

// common declares the flags that commands share.
func (c *command) common(set *pflag.FlagSet, o *plugin.Options) {
	if !c.offline || c.namespace != "" {
		set.StringVarP(&o.Namespace, "namespace", "n", "", cmp.Or(c.namespace, "`namespace` of the policies (default: that of the kubeconfig's context)"))
	}
	set.StringVarP(&o.Output, "output", "o", "", "output `format`: json, for programs (default: text)")
	if c.offline {
		c.offlineFlags(set, o)
		return
	}
	set.StringVar(&o.Pool, "pool", "default", "`name` of the EnforcerPool, if no policy selects it")
	set.StringVar(&o.PoolNamespace, "pool-namespace", plugin.DefaultPoolNamespace, "`namespace` of the operator and its EnforcerPools")
	if !c.onlyReadsAPI {
		set.StringSliceVar(&o.Enforcers, "enforcer", nil, "`URL` of an enforcer's admin port, such as http://127.0.0.1:9090, to call instead of the enforcers of a cluster; repeat it for several enforcers")
		set.StringVar(&o.ServiceAccount, "service-account", "", "`name` of a ServiceAccount in the namespace of the policies, whose token a protected pool gets; a team needs it for keys reset")
		set.StringVar(&o.CertificateAuthority, "certificate-authority", "", "`path` of a PEM file with the authority that signed the certificate of --enforcer")
		set.StringVar(&o.TLSServerName, "tls-server-name", "", "`name` in the certificate of --enforcer, such as sluice.sluice-system.svc (default: the host of the URL)")
	}
	set.StringVar(&o.Kubeconfig, "kubeconfig", "", "`path` of a kubeconfig (default: $KUBECONFIG or ~/.kube/config)")
	set.StringVar(&o.Context, "context", "", "`name` of a context of the kubeconfig")
	set.StringVar(&o.As, "as", "", "`user` to impersonate")
	set.StringSliceVar(&o.AsGroups, "as-group", nil, "`groups` to impersonate")
}

// offlineFlags lets a command without a cluster accept the flags that an alias or a script passes to every command.
func (c *command) offlineFlags(set *pflag.FlagSet, o *plugin.Options) {
	if c.usesContextNamespace {
		set.StringVar(&o.Kubeconfig, "kubeconfig", "", "`path` of a kubeconfig, which only supplies the default namespace (default: $KUBECONFIG or ~/.kube/config)")
		set.StringVar(&o.Context, "context", "", "`name` of the context that supplies the default namespace; it does not select the database")
		return
	}
	for _, name := range []string{"kubeconfig", "context"} {
		set.String(name, "", "ignored")
		set.Lookup(name).Hidden = true
	}
}

// The help of -R and -n, for commands that read policies from files.
const (
	recursiveUsage     = "also read the policies in subfolders"
	fileNamespaceUsage = "`namespace` for policies that have none (default: default)"
)

// atMost returns an error if there are more than n arguments.
func atMost(args []string, n int, names string) error {
	if len(args) <= n {
		return nil
	}
	return fmt.Errorf("unexpected argument %q: write only %s", strings.Join(args[n:], " "), names)
}
