package backup_test

import (
	"bytes"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

func TestEachRecordGoesToItsOwner(t *testing.T) {
	table := ring.NewTable([]ring.Member{{Name: "a"}, {Name: "b", Number: 1}, {Name: "c", Number: 2}})
	var all []*backup.Status
	for number := range int32(3) {
		all = append(all, &backup.Status{Owns: backup.OwnedIn(table, number)})
	}
	for name, wrong := range map[string][]*backup.Status{"no owner": all[:2], "two owners": {all[0], all[1], all[2], all[2]}} {
		if _, ok := backup.NewOwners(wrong); ok {
			t.Errorf("partitions with %s are accepted", name)
		}
	}
	owners, ok := backup.NewOwners(all)
	if !ok {
		t.Fatal("the enforcers do not agree")
	}
	n := newNode("a")
	for i := range uint64(100) {
		n.Add(now, limit.Key{Hi: i * 601, Lo: 1}, monthly(t), 1)
	}
	var joined []byte
	err := owners.Split(n.AppendPart(nil, 0), func(got int, group []byte) {
		joined = append(joined, group...)
		_ = record.Split(group, func(key limit.Key, _ []byte) {
			if want, _ := table.Owner(key); got != int(want) {
				t.Errorf("%v goes to enforcer %d, want %d", key, got, want)
			}
		})
	})
	if err != nil || !bytes.Equal(joined, n.AppendPart(nil, 0)) {
		t.Errorf("rows are lost: %v", err)
	}
}
