package lease

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Owns reports whether a node owns a key.
func (n *Node) Owns(k limit.Key) bool { return n.view.Load().owned.Has(ring.Partition(k)) }

// BacksUp reports whether a node is the backup of a key.
func (n *Node) BacksUp(k limit.Key) bool {
	_, backup := n.view.Load().table.Owner(k)
	return backup == self
}

// SilentAfter is the time after which an owner that does not answer counts as unreachable.
const SilentAfter = silentAfter

// CrowdRecallTime is how long a crowd waits for recalled tokens, and ContendedTime how long a denial turns recalls off.
const CrowdRecallTime, ContendedTime = crowdRecallTime, contendedTime

// Kind is the type of a message.
type Kind = kind

// The messages, as the package comment names them.
const (
	KindAsk      = kindAsk
	KindGrant    = kindGrant
	KindRecall   = kindRecall
	KindCopy     = kindCopy
	KindHandover = kindHandover
	KindClaim    = kindClaim
	KindConfirm  = kindConfirm
)

// Carries reports whether a frame has a message of the given kind. KindAsk stands for all forms of an Ask.
func Carries(data []byte, k Kind) bool {
	kinds := []kind{k}
	if k == kindAsk {
		kinds = append(kinds, kindRecordedAsk)
	}
	var f frame
	err := f.decode(data)
	return err == nil && slices.ContainsFunc(f.entries, func(e entry) bool { return slices.Contains(kinds, e.kind) })
}
