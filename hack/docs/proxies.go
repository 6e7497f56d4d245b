package main

import (
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
)

// writeProxies writes those files of config/proxies that kubectl sluice config can print.
func writeProxies() error {
	for _, p := range proxyconfig.Proxies() {
		for _, file := range p.Files {
			text, err := p.Write(file, proxyconfig.Shipped())
			if err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join("config/proxies", file), []byte(text), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}
