package main

import "github.com/sluice-dev/sluice/internal/testkit/proxytest"

// placeEnvoy replaces the addresses in the files for Envoy, and the domain of its rate limit filter.
func placeEnvoy(at site) []string {
	return append(proxytest.PlaceEnvoy(at), "domain: shop", "domain: "+descriptorDomain)
}
