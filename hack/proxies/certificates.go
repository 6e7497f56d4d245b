package main

import (
	"encoding/json"
	"os"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/test/frontends"
)

// withCertificates lets the proxies that can give an identity accept client certificates. All of them are Envoys.
func withCertificates(all []probed) []probed {
	for i, p := range all {
		if p.frontEnd.Lacks(capability.Identity) != 0 {
			continue
		}
		read := p.wrapper
		if read == nil {
			read = func(_ site, file string) (string, error) {
				text, err := os.ReadFile(file)
				return string(text), err
			}
		}
		all[i].wrapper = func(at site, file string) (string, error) {
			text, err := read(at, file)
			if err != nil {
				return "", err
			}
			return acceptCertificates(text, p.frontEnd)
		}
	}
	return all
}

func acceptCertificates(text string, e *capability.FrontEnd) (string, error) {
	var config object
	if err := yaml.Unmarshal([]byte(text), &config); err != nil {
		return "", err
	}
	if err := frontends.AcceptCertificates(find(config, "static_resources", "listeners", 0), e); err != nil {
		return "", err
	}
	changed, err := json.Marshal(config)
	return string(changed), err
}
