package observe

import (
	"fmt"
	"math"
	"strconv"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// SharesStatus returns the status of a capacity, or nil for other limits.
func SharesStatus(s *report.Shares) *v1alpha1.SharesStatus {
	if s == nil {
		return nil
	}
	unit := "/s"
	if s.InFlight {
		unit = " in flight"
	}
	return &v1alpha1.SharesStatus{
		Capacity:    strconv.FormatFloat(math.Round(s.Capacity*1e4)/1e4, 'f', -1, 64) + unit,
		Utilization: fmt.Sprintf("%.0f%%", s.Utilization()), ActiveClients: s.Active, HeldBackClients: s.HeldBack,
	}
}

// similarShares reports whether a status can stay as it is.
func similarShares(a, b *report.Shares) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Capacity == b.Capacity && Similar(int64(a.Utilization()), int64(b.Utilization())) && Similar(a.Active, b.Active) && Similar(a.HeldBack, b.HeldBack)
}
