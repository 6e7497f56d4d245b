package main

import "testing"

func TestAListKeepsAllItsLines(t *testing.T) {
	for _, text := range []string{"b,c", `"b","c"`, "b, c", "b c", "b\nc\n", "\uFEFFb\r\n\r\nc"} {
		list := listFlag{"a"}
		if err := list.Set(text); err != nil || list.String() != "a,b,c" {
			t.Errorf("%q gives %q and the error %v", text, list, err)
		}
	}
}
