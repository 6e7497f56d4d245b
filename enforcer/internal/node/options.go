package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

// PeersKubernetes is the value of Options.Peers for the members of the pool's Service. Append
// ":NAME" to use another Service.
const PeersKubernetes = "kubernetes"

// The default addresses at which an enforcer listens.
const (
	DefaultRLSListen    = ":8081"
	DefaultHTTPListen   = ":8080"
	DefaultGossipListen = ":7946"
	DefaultAdminListen  = ":9090"
)

// Off as an address opens no port, and as Options.Storage stores nothing.
const Off = "off"

// Options configure an Enforcer. Errors name the flags of cmd/enforcer that set them.
type Options struct {
	// Node is the name of this enforcer. It must be unique in the pool. The default is the
	// name of the host.
	Node string

	// Version and Revision identify the program and its commit, in GET /v1/state and in the
	// metrics.
	Version, Revision string

	// Policies is a file or folder with RateLimitPolicies in YAML. It selects standalone
	// mode.
	Policies string

	// PoolNamespace is the namespace in which the manager publishes the pool's document. It
	// selects Kubernetes mode. Set one of Policies, PoolNamespace and PoliciesFromPeers.
	PoolNamespace string

	// PoliciesFromPeers makes this enforcer a guest of the pool: it gets the policies from the other
	// enforcers, which are in Peers. It needs no API server and no files.
	PoliciesFromPeers bool

	// FailOpen makes limits on requests in flight admit requests while this enforcer reaches at most half
	// of its pool, unless their policy sets onUnreachable.
	FailOpen bool

	// UnavailableStatus is the HTTP status of a request that is denied because its limit cannot be checked: 429 or 503.
	// The default is that of the pool for a guest, and otherwise 503.
	UnavailableStatus int

	// Ratelimit is another source of limits: the configuration of envoyproxy/ratelimit. With it, only the
	// port rls uses TLS, and the default of the gossip key is derived from TLSPrivateKeyFile.
	Ratelimit RatelimitOptions

	// PoolName is the name of the EnforcerPool. The default is "default".
	PoolName string

	// Kubeconfig is a file with the address and credentials of the API server. The default is
	// the pod's service account in Kubernetes mode. In other modes it only serves Protection,
	// to verify tokens and to check RBAC.
	Kubeconfig string

	// Peers says where the other enforcers of the pool are. It is PeersKubernetes,
	// "dns:NAME:PORT", or a list of gossip addresses host:port, separated by commas. The list
	// may include this enforcer. The default is PeersKubernetes in Kubernetes mode, and no
	// peers in standalone mode.
	Peers string

	// GossipKeyFile is a file with the keys that encrypt messages between enforcers. All
	// enforcers of the pool need the same keys. Each line has one key, 32 bytes in base64; at
	// most 4 lines. Lines that begin with '#' are comments.
	//
	// The first key encrypts, and every key decrypts. To rotate a key, append the new key on
	// all enforcers, then move it to the top on all, then remove the old one. The enforcer
	// reads changes within seconds.
	//
	// An enforcer with Peers needs keys, unless GossipListen is on loopback. A pool that runs without
	// keys gets one by a rotation in which the line "plain" is the old key.
	GossipKeyFile string

	// RLSListen (gRPC), HTTPListen, GossipListen (UDP and TCP) and AdminListen (HTTP) are
	// addresses host:port. Port 0 selects a free port. See the Default constants. Off opens no port;
	// an enforcer always needs GossipListen.
	RLSListen, HTTPListen, GossipListen, AdminListen string

	// AwaitAdminPort starts the enforcer even if AdminListen is in use, as in a hot restart of Envoy. It opens
	// that port when it is free.
	AwaitAdminPort bool

	// TLSCertFile and TLSPrivateKeyFile are PEM files for the ports rls, http and admin: the
	// certificate with its intermediate certificates, and its private key. The enforcer reads
	// changes within seconds. Without them, these ports use plain text.
	TLSCertFile, TLSPrivateKeyFile string

	// TLSClientCAFiles are PEM files with CA certificates. The ports rls and http
	// then accept only clients with a certificate from one of these CAs. The port admin accepts all
	// clients, because probes have no certificate. It needs TLSCertFile. By default, clients
	// need no certificate.
	TLSClientCAFiles []string

	// TLSPermissive makes the ports rls and http also accept plain text, from any client. Use
	// it while you change the proxies to TLS. It needs TLSCertFile.
	TLSPermissive bool

	// Protection says whom the ports trust, as spec.protection of an EnforcerPool does. The default is Baseline.
	Protection v1alpha1.Protection

	// Profiles serves the paths below /debug/pprof/ at the admin port, to callers who may reset a client. By default, profiling is off.
	Profiles http.Handler

	// Callers bind callers to namespaces, as spec.callers of an EnforcerPool does. Each is
	// serviceaccount:NAMESPACE/NAME=NAMESPACES or certificate:NAME=NAMESPACES. Namespaces are separated
	// by commas, and * stands for all. Calls from this process need no credentials.
	Callers []string

	// AllowedPublicNetworks may call the ports http and rls. Outside Kubernetes, protection Baseline refuses all other
	// callers with a public address, unless they have a client certificate. With a list, it does so in Kubernetes too.
	AllowedPublicNetworks []netip.Prefix

	// TrustedProxies are the networks of proxies whose X-Forwarded-* and X-Original-* headers
	// are trusted. The default is loopback, link-local and private networks, and any proxy that sends hops or appends the path.
	TrustedProxies []netip.Prefix

	// TrustedHops is the number of proxies between clients and this enforcer, for forward auth.
	// The client's address is that many entries from the end of X-Forwarded-For. With 0, it is
	// the last entry that is not a trusted proxy, or the last of all if the proxy appends the path and TrustedProxies is nil.
	TrustedHops int

	// AuthHeaders is the family of headers in which proxies describe a request, for forward
	// auth: "x-forwarded" or "x-original". The default is both.
	AuthHeaders string

	// OmitXRateLimit omits the X-RateLimit-* headers from the answers to Envoy.
	OmitXRateLimit bool

	// DrainTime is how long a stopping enforcer keeps the streams of ext_proc that have a slot, an upload that a limit
	// reads, or a cost from the response. It also bounds a long hand-over of the counts. The default is v1alpha1.DefaultDrainTime.
	DrainTime time.Duration

	// SidecarAdmin is the address of the admin port of the enforcer's Istio sidecar. With it, the enforcer warns if the sidecar
	// denies calls.
	SidecarAdmin string

	// Journal is a folder for the last document and the last peers. With it, the enforcer can
	// start while the API server is down. It needs PoolNamespace or PoliciesFromPeers.
	Journal string

	// Storage is a folder in which the enforcer keeps its counts, so that they survive the end of all
	// enforcers. Each enforcer needs its own. By default and with Off, clients start with full quotas then.
	Storage string

	// Checkpoints saves the usage of quotas and bans in the Secrets that the manager creates for a pool. With Storage or Postgres,
	// the enforcer only takes that usage over. It needs PoolNamespace.
	Checkpoints bool

	// StorageIsDefault says that no user has named Storage. The log then tells where the counts are.
	StorageIsDefault bool

	// NoStorageReason says why an enforcer that should store its counts has no Storage. Its log and its state show that.
	NoStorageReason string

	// Postgres is a database in which the enforcer keeps its counts. It may be combined with Storage.
	Postgres PostgresOptions

	// KeepCounts decides which counts apply if an established pool finds those of an earlier pool in its storage: Current or
	// Earlier. By default, it keeps its own, and reports that a choice is due.
	KeepCounts string

	// Tables are files with the rows of spec.table, each as [NAMESPACE/]NAME[:KEY_COLUMN]=FILE. Without a namespace, a file
	// serves the table of that name in each one. The enforcer reads changes within seconds. It needs Policies.
	Tables []string

	// TableBudgets limit the memory for the tables in Postgres and for new versions of Tables, each as NAMESPACE=SIZE, such as shop=64Mi. Other namespaces
	// have 256Mi in standalone mode, and otherwise no tables.
	TableBudgets []string

	// MaxKeys is the highest number of counters in memory. The default is
	// account.DefaultMaxKeys.
	MaxKeys int

	// DenialLog is how many lines per second the log of denials may have. They go to Log at any level, and to Postgres, and
	// Envoy gets the limit of each denial as dynamic metadata. With 0 the log is off, unless this is a guest whose pool has one.
	DenialLog int

	// Traces makes the enforcer export spans if the environment variables of OpenTelemetry ask for that. It sets
	// the SDK's global error handler and logger.
	Traces bool

	// Log receives the enforcer's messages. The default discards them.
	Log *slog.Logger
}

// validate sets the defaults, and returns all errors in the options.
func (o *Options) validate() error {
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	o.Protection = o.Protection.OrDefault()
	if o.Storage == Off {
		o.Storage = ""
	}
	o.validateSource(wrong)
	o.validateRatelimit(wrong)
	if o.Profiles != nil && o.AdminListen == Off {
		wrong("--profiling needs the admin port: remove it, or give --admin-listen an address")
	}
	o.validateProtection(wrong)
	o.validateCallers(wrong)
	o.validatePostgres(wrong)
	o.validateKeepCounts(wrong)
	o.validateTables(wrong)
	o.validateUnavailableStatus(wrong)
	o.validateDenialLog(wrong)
	if o.PoolNamespace == "" && o.PoolName != "" {
		wrong("--pool-name needs --pool-namespace: add it, or remove --pool-name")
	}
	o.setDefaults()
	if o.Node == "" {
		wrong("this host has no name: name the enforcer with --node-name")
	}
	if len(o.Node) > 253 {
		wrong("--node-name has %d characters: use at most 253", len(o.Node))
	}
	if service, ok := cutKubernetes(o.Peers); ok && o.PoolNamespace == "" {
		wrong("--peers %s needs --pool-namespace: add it, or list the peers as host:port,host:port", o.Peers)
	} else if ok && service == "" && strings.Contains(o.Peers, ":") {
		wrong("--peers %s: write the name of a Service after the colon, or remove the colon", o.Peers)
	}
	for _, listen := range []struct{ flag, address string }{
		{"rls", o.RLSListen}, {"http", o.HTTPListen}, {"gossip", o.GossipListen}, {"admin", o.AdminListen},
	} {
		if listen.address == Off && listen.flag != "gossip" {
			continue
		}
		if _, _, err := net.SplitHostPort(listen.address); err != nil {
			wrong("--%s-listen %q: write host:port, or :port for all addresses of this host", listen.flag, listen.address)
		}
	}
	if (o.TLSCertFile == "") != (o.TLSPrivateKeyFile == "") {
		wrong("--tls-cert-file and --tls-private-key-file belong together: set both, or neither")
	}
	if (len(o.TLSClientCAFiles) > 0 || o.TLSPermissive) && o.TLSCertFile == "" {
		wrong("--tls-client-ca-file and --tls-permissive need --tls-cert-file and --tls-private-key-file: add those, or remove the first two")
	}
	if o.TrustedHops < 0 {
		wrong("--trusted-hops %d: write the number of proxies in front of the enforcer, or remove it", o.TrustedHops)
	}
	if o.DrainTime < 0 {
		wrong("--drain-time %v: write a duration above 0, such as 5m", o.DrainTime)
	}
	switch httpcheck.Headers(o.AuthHeaders) {
	case "", httpcheck.XForwarded, httpcheck.XOriginal:
	default:
		wrong("--auth-headers %q: write %s or %s, or remove it", o.AuthHeaders, httpcheck.XForwarded, httpcheck.XOriginal)
	}
	if o.MaxKeys < account.MinKeys || o.MaxKeys > account.MostKeys {
		wrong("--max-keys %d: write a number from %d to %d", o.MaxKeys, account.MinKeys, account.MostKeys)
	}
	return errors.Join(errs...)
}

// validateSource checks where the policies come from.
func (o *Options) validateSource(wrong func(format string, args ...any)) {
	sources := 0
	for _, is := range []bool{o.Policies != "", o.PoolNamespace != "", o.PoliciesFromPeers} {
		if is {
			sources++
		}
	}
	switch {
	case sources == 0 && !o.Ratelimit.on():
		wrong("no source of policies: add --policies PATH for files, or --pool-namespace NAMESPACE for Kubernetes")
	case o.Policies != "" && o.PoolNamespace != "":
		wrong("--policies and --pool-namespace exclude each other: remove one of them")
	case sources > 1:
		wrong("--policies-from-peers needs neither --policies nor --pool-namespace: remove them")
	case o.PoliciesFromPeers && o.Peers == "":
		wrong("--policies-from-peers needs --peers: add the address of the pool, such as dns:default-enforcers.sluice-system:7946")
	}
	if o.Checkpoints && o.PoolNamespace == "" {
		wrong("--checkpoints needs --pool-namespace: add it, or use --storage instead")
	}
	if o.Journal != "" && o.PoolNamespace == "" && !o.PoliciesFromPeers {
		wrong("--journal needs --pool-namespace: add it, or remove --journal")
	}
}

// validateProtection checks that the enforcer can protect its ports as Protection says.
func (o *Options) validateProtection(wrong func(format string, args ...any)) {
	switch p := o.Protection; {
	case p != v1alpha1.ProtectionOpen && !p.AtLeastBaseline():
		wrong("--protection %q: write Open, Baseline or Restricted", p)
	case p == v1alpha1.ProtectionRestricted && o.Ratelimit.on():
		wrong("--protection %s needs RateLimitPolicies, because the rules of envoyproxy/ratelimit have no namespaces: remove it, and admit only your proxies with --tls-client-ca-file", p)
	case !p.AtLeastBaseline() && o.Kubeconfig != "" && o.PoolNamespace == "":
		wrong("--kubeconfig has no effect with --protection Open and without --pool-namespace: remove one of the two flags")
	case p == v1alpha1.ProtectionRestricted && o.PoolNamespace+o.Kubeconfig == "" && len(o.TLSClientCAFiles) == 0:
		wrong("--protection Restricted cannot identify any caller: add --tls-client-ca-file for certificates, or --kubeconfig for ServiceAccount tokens")
	}
}

func (o *Options) setDefaults() {
	setDefault := func(field *string, value string) {
		if *field == "" {
			*field = value
		}
	}
	if host, err := os.Hostname(); err == nil {
		setDefault(&o.Node, host)
	}
	setDefault(&o.PoolName, v1alpha1.DefaultPool)
	setDefault(&o.RLSListen, DefaultRLSListen)
	setDefault(&o.HTTPListen, DefaultHTTPListen)
	setDefault(&o.GossipListen, DefaultGossipListen)
	setDefault(&o.AdminListen, DefaultAdminListen)
	if o.PoolNamespace != "" {
		setDefault(&o.Peers, PeersKubernetes)
	}
	if o.MaxKeys == 0 {
		o.MaxKeys = account.DefaultMaxKeys
	}
	if o.DrainTime == 0 {
		o.DrainTime = v1alpha1.DefaultDrainTime
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
}

// cutKubernetes reports whether peers selects the members of a Service. It also returns the
// Service's name, or "" for the pool's own Service.
func cutKubernetes(peers string) (service string, ok bool) {
	kind, service, _ := strings.Cut(peers, ":")
	return service, kind == PeersKubernetes
}
