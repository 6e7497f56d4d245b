package policy

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"slices"
)

// The limits of a policy in mode Shadow are a trial. This file identifies it.

// trialOf returns request.Quota.Trial. It depends only on the name of the policy, because a request can outlast a snapshot.
func trialOf(p *Policy, l *Limit) uint64 {
	if l.Mode != Shadow {
		return 0
	}
	return hashOf([]byte(p.String())) | 1
}

// VersionOf returns a hash of the policy's limits in a mode. It ignores the fields that change no decision.
func (p *Policy) VersionOf(mode string) uint64 {
	limits := slices.DeleteFunc(slices.Clone(p.Limits), func(l Limit) bool { return l.Mode != mode })
	for i := range limits {
		l := &limits[i]
		l.KeyVisibility = ""
		l.OnDeny = nil
		l.NotifyAt = nil
		l.Formerly = nil
	}
	decisive := []any{limits}
	if slices.ContainsFunc(limits, func(l Limit) bool { return l.Cost != "" }) {
		decisive = append(decisive, p.Prices)
	}
	text, _ := json.Marshal(decisive) // it is a part of a document
	return hashOf(text)
}

func hashOf(text []byte) uint64 {
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}
