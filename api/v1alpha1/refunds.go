package v1alpha1

// Refunds says whether a negative cost returns tokens to a client.
//
// +kubebuilder:validation:Enum=Allow;Deny
type Refunds string

// Values of Limit.Refunds.
const (
	RefundsAllow Refunds = "Allow"
	RefundsDeny  Refunds = "Deny"
)

// RefundsOf returns the refunds of a limit in a pool with this protection: its own value or the
// default. It is empty for a limit with inFlight, which has no tokens.
func (p Protection) RefundsOf(l *Limit) Refunds {
	switch {
	case l.InFlight != nil:
		return ""
	case l.Refunds != "":
		return l.Refunds
	case p.AtLeastBaseline(), l.Credits != nil:
		return RefundsDeny
	}
	return RefundsAllow
}
