package main

import (
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/test/frontends"
)

// tableRoutes returns the routes for the table of front ends.
func tableRoutes() []object {
	cost := object{"responseHeader": "x-cost", "estimate": frontends.Estimate}
	return []object{
		routeWith(frontends.CostPath, "table", object{"domain": frontends.Domain, "cost": cost}),
		routeWith(frontends.PathPrefix, "table", object{"domain": frontends.Domain}),
	}
}

// checkTable checks the module's column in the table of front ends.
func (g *guests) checkTable() error {
	address := g.envoys[0].traffic
	f := &frontends.Frontend{Application: g.table, Address: address, Call: frontends.CallHTTP(address), CallGRPC: frontends.CallUnary(address)}
	var errs []error
	for behaviour, err := range f.Check(g.Context, frontends.Module) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", behaviour, err))
		}
	}
	return errors.Join(errs...)
}
