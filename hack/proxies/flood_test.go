package main

import (
	"strings"
	"testing"
)

func TestShardsDivideTheVariations(t *testing.T) {
	const invalid = ""
	for shard, want := range map[string]string{
		"1/1":  "a b c d",
		"1/3":  "a d",
		"2/3":  "b",
		"3/3":  "c",
		"0/3":  invalid,
		"4/3":  invalid,
		"5/5":  invalid,
		"2":    invalid,
		"1/3x": invalid,
	} {
		names, err := selectShard([]string{"a", "b", "c", "d"}, shard)
		if got := strings.Join(names, " "); got != want || (err != nil) != (want == invalid) {
			t.Errorf("--shard %s selects %q with the error %v, want %q", shard, got, err, want)
		}
	}
}
