package poolcache

import (
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Following describes how the published version of a policy follows endpoints. It is immutable.
type Following struct {
	Version  observe.PolicyVersion
	Limits   map[string]v1alpha1.EndpointsStatus // by name
	Problems []attach.Problem

	// Earlier has the digests that this version had with other numbers of slots, the newest last.
	Earlier []report.Digest
}
