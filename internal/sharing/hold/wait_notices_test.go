package hold

import "testing"

func TestANoticeCountsOnce(t *testing.T) {
	var seen seenNotices
	for number := uint64(2); number < 5*noticeWindow; number += 2 {
		if !seen.add(1, number) || !seen.add(1, number-1) {
			t.Fatalf("notice %d is dropped, or the one that it has overtaken", number)
		}
		for old := range number {
			if seen.add(1, old+1) {
				t.Fatalf("notice %d counts again after notice %d", old+1, number)
			}
		}
	}
	if !seen.add(2, 1) {
		t.Error("the first notice after a restart is dropped")
	}
}
