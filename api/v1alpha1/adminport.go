package v1alpha1

import "time"

// How callers prove their permissions to the admin port of a protected pool. The API server's proxy
// does not tell a pod who calls. So a caller shows a token of a ServiceAccount, and RBAC says who may
// create that token.
const (
	// AdminTokenHeader has the token. The API server's proxy removes Authorization, but not this header.
	AdminTokenHeader = "Sluice-Token"

	// AdminTokenAudience is the audience of the token. The API server does not accept it as a credential.
	AdminTokenAudience = "sluice-admin"

	// MaxAdminTokenLifetime is the longest accepted lifetime of a token. It limits how long users keep
	// their access after they lost a role.
	MaxAdminTokenLifetime = time.Hour

	// AdminUserHeader has the name of the user, for the log. Nothing verifies it.
	AdminUserHeader = "Sluice-User"

	// ObserverAccount and ResetterAccount are ServiceAccounts in the namespace of the pools. The Roles
	// of the same names allow their tokens. The first reads everything, and the second also makes
	// resets, backups and restores. Any other ServiceAccount may read about its own namespace.
	ObserverAccount = "sluice-observer"
	ResetterAccount = "sluice-key-resetter"

	// NamespaceResetterRole is the ClusterRole that allows update on ratelimitpolicies/counts. A ServiceAccount
	// with that permission in its own namespace may reset the clients of that namespace.
	NamespaceResetterRole = "sluice-namespace-resetter"
)

// TeamRole returns the name of the Role that lets spec.teamSubjects reach the admin ports of a protected
// pool. They may also read this Role, to find the pods.
func TeamRole(pool string) string { return pool + "-enforcers-teams" }
