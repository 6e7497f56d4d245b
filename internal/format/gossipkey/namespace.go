package gossipkey

// NamespaceFile is a file beside the keys of a guest. The manager writes the guest's namespace into it, and
// the guest reports that. So a rotation can tell removed guests from those that are only late.
const NamespaceFile = "namespace"
