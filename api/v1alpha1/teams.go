package v1alpha1

// TeamRole returns the name of the Role that lets all users reach the admin ports of a protected
// pool. They may also read this Role, to find the pods.
func TeamRole(pool string) string { return pool + "-enforcers-teams" }
