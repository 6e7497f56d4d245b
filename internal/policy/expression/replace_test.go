package expression_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

func TestReplaceNormalizesAPhoneNumber(t *testing.T) {
	key, err := new(expression.Compiler).String("request.path.replace(' ', '').replace('-', '').replace('(', '').replace(')', '').replace('+', '00')")
	if err != nil {
		t.Fatal(err)
	}
	const want = "0012025550100"
	for _, typed := range []string{want, "+1 (202) 555-0100", want + strings.Repeat(")", 1000)} {
		got, err := key.Eval(&expression.Input{HTTP: &request.HTTP{Path: typed}, Budget: new(expression.Budget)})
		if spelled, _ := key.Spell(typed); got != want || spelled != want {
			t.Errorf("%.20s has the key %.20s, and is spelled %.20s: %v", typed, got, spelled, err)
		}
	}
}

func TestReplacementsThatGrowStopAtTheCostLimit(t *testing.T) {
	key, err := new(expression.Compiler).String("request.path" + strings.Repeat(".replace('a', 'aaaa')", 13))
	if err != nil {
		t.Fatal(err)
	}
	spent := memory.Allocated(func() { _, err = key.Eval(&expression.Input{HTTP: &request.HTTP{Path: "a"}}) })
	if err == nil || spent.Bytes > 8<<20 {
		t.Errorf("it allocates %d bytes, and has the error %v", spent.Bytes, err)
	}
}
