package schemas

// traefikStatic has the fields of Traefik's static.Configuration that the file sets. That type itself needs
// all of Traefik's providers, which take many minutes to compile. Look up a new field there.
type traefikStatic struct {
	EntryPoints map[string]struct {
		Address          string `json:"address"`
		ForwardedHeaders struct {
			TrustedIPs []string `json:"trustedIPs"`
		} `json:"forwardedHeaders"`
	} `json:"entryPoints"`
	Ping struct {
		ManualRouting bool `json:"manualRouting"`
	} `json:"ping"`
	Providers struct {
		File struct {
			Filename string `json:"filename"`
		} `json:"file"`
	} `json:"providers"`
}
