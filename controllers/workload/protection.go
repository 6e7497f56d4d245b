package workload

// protectionArgs returns the flags for spec.protection and spec.callers. An open pool has none, so it
// also runs the enforcers of older releases.
func (in Input) protectionArgs() []string {
	spec := &in.Pool.Spec
	if !spec.Protection.AtLeastBaseline() {
		return nil
	}
	args := []string{"--protection=" + string(spec.Protection)}
	for _, c := range spec.Callers {
		name := "certificate:" + c.CertificateName
		if a := c.ServiceAccount; a != nil {
			name = "serviceaccount:" + a.Namespace + "/" + a.Name
		}
		args = append(args, "--callers="+name+"="+join(c.Namespaces))
	}
	return args
}
