package record

import (
	"maps"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A later release may write entries whose rule has an algorithm, a period or a time zone that this one lacks. After a rollback, a
// node keeps them apart from its records. They count for nothing and never expire, but files and backups get them back unchanged.
// So a new kind of record must come as a new rule, with the entries of codec.go.

// unknownRule returns a rule that is encoded as code again. Its rate only lets the entries be decoded and merged.
func unknownRule(id uint64, code []byte) *Rule {
	widest, _ := decide.CalendarWindow(decide.MaxFixedRequests, decide.Never)
	return &Rule{Limit: id, Params: widest, code: string(append([]byte{byte(len(code))}, code...)), unknown: true}
}

func isUnknown(e entry) bool { return e.rule.unknown }

// keepUnknown moves the entries with an unknown rule from in to the shard, and returns the others.
func (sh *shard) keepUnknown(key limit.Key, in entries) entries {
	if !slices.ContainsFunc(in, isUnknown) {
		return in
	}
	kept := sh.unknown[key]
	for i := range in {
		if isUnknown(in[i]) && in[i].kind != sentGrant {
			kept.merge(&in[i])
		}
	}
	if sh.unknown == nil {
		sh.unknown = map[limit.Key]entries{}
	}
	sh.unknown[key] = kept
	return slices.DeleteFunc(in, isUnknown)
}

// appendUnknown encodes the entries that keepUnknown has kept.
func (sh *shard) appendUnknown(b []byte) []byte {
	for _, key := range slices.SortedFunc(maps.Keys(sh.unknown), CompareKeys) {
		b = appendGroups(b, key, sh.unknown[key], nil)
	}
	return b
}
