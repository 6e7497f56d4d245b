package policy

// The versions of the wire form. A reader ignores unknown fields, and rejects documents with a higher version than its own. So a
// new field needs a new version if a limit would be counted wrongly without it. Decode accepts each version since 1, because
// journals and ConfigMaps may have them.
const (
	// NewestVersion is the highest version that this program reads.
	NewestVersion = 17

	// BaseVersion is the highest version that the last release reads. A document has it unless a policy needs a higher one.
	BaseVersion = 17
)

// Needs returns the NewestVersion that an enforcer must have to load a policy, and the part of the policy that needs it. A field
// that comes with a higher version than BaseVersion gets a case here.
func (p *Policy) Needs() (version int, part string) {
	return BaseVersion, "the policy"
}
