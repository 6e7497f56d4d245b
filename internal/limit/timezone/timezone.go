// Package timezone finds time zones by name.
//
// The database is part of the program, because its images have none. Go prefers that of the machine, if there is one.
// So the first use of a name may read a file. That happens when a policy is compiled or a record is decoded, never in
// a decision.
package timezone

import (
	"fmt"
	"regexp"
	"sync"
	"time"
	_ "time/tzdata" // for machines without a database

	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// maxName is the length of the longest name, as in the CRD.
const maxName = 64

// validName matches the names of the IANA database. Machines have more files beside them, such as localtime and
// posix/UTC, which other machines lack.
var validName = regexp.MustCompile(`^[A-Z][\w+-]*(/[A-Z][\w+-]*)*$`)

// zones has the zones that were found. The database has about 600, and each takes up to 16 KB.
var zones sync.Map

// Load returns the zone of a name, and always the same one. It returns nil for "" and UTC.
func Load(name string) (*decide.Zone, error) {
	if name == "" || name == "UTC" {
		return nil, nil
	}
	zone, known := zones.Load(name)
	if !known {
		location := find(name)
		if location == nil {
			return nil, fmt.Errorf("%q is not a time zone: use a name of the IANA database, such as America/Los_Angeles, Europe/Berlin or UTC", name)
		}
		zone, _ = zones.LoadOrStore(name, decide.NewZone(location))
	}
	return zone.(*decide.Zone), nil
}

// find returns nil if there is no such zone.
func find(name string) *time.Location {
	if name == "Local" || len(name) > maxName || !validName.MatchString(name) {
		return nil
	}
	location, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	return location
}
