package expression_test

import (
	"errors"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestExpressionsReadTheRow(t *testing.T) {
	const hashOfABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" // from FIPS 180-2
	var c expression.Compiler
	key, err := c.String("sha256(request.headers['x-api-key'])")
	if err != nil {
		t.Fatal(err)
	}
	c.Table = &expression.Table{Key: key, Rows: new(table.Current)}
	rows := table.New()
	if err := rows.Put(hashOfABC, []table.Field{{Column: "plan", Value: "pro"}}); err != nil {
		t.Fatal(err)
	}
	in := func(key string) *expression.Input {
		return &expression.Input{HTTP: &request.HTTP{Headers: request.Values{"x-api-key": key}}}
	}
	for _, source := range []string{"row['plan'] == 'pro'", "row.plan == 'pro' && row['other'] == ''", "'plan' in row", "['plan'].exists(c, row[c] == 'pro')"} {
		e, err := c.Bool(source)
		if err != nil {
			t.Fatal(err)
		}
		c.Table.Rows.Store(nil)
		if _, err := e.Eval(in("abc")); !errors.Is(err, expression.ErrNoTable) {
			t.Errorf("%s without the table: %v", source, err)
		}
		c.Table.Rows.Store(rows.Table())
		for key, want := range map[string]bool{"abc": true, "abd": false} {
			if got, err := e.Eval(in(key)); got != want || err != nil {
				t.Errorf("%s for %s: %v (%v)", source, key, got, err)
			}
		}
	}
}

func TestAMacroMayStillCallItsVariableRow(t *testing.T) {
	e, err := new(expression.Compiler).Bool("['a'].exists(row, row == request.path)")
	if err != nil {
		t.Fatal(err)
	}
	if holds, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Path: "a"}}); !holds || err != nil {
		t.Errorf("%v (%v), want true", holds, err)
	}
}

func TestNativeIntIsThatOfCEL(t *testing.T) {
	var c expression.Compiler
	const source = "int(request.path) + 1"
	fast, _ := c.Int(source)
	proper, native, err := c.ProperInt(source)
	if err != nil || !native {
		t.Fatalf("native: %v, error: %v", native, err)
	}
	for _, text := range []string{"7", "+7", "-7", "007", "", " 7", "7.0", "1e3", "0x10", "1_000", "9223372036854775807", "9223372036854775808"} {
		in := &expression.Input{HTTP: &request.HTTP{Path: text}}
		got, gotErr := fast.Tokens(in)
		if want, wantErr := proper.Tokens(in); got != want || (gotErr == nil) != (wantErr == nil) {
			t.Errorf("%q: %d (%v), but CEL has %d (%v)", text, got, gotErr, want, wantErr)
		}
	}
}

func TestOnlyTheNumbersOfARowMayHaveADecimalComma(t *testing.T) {
	c := expression.Compiler{Table: &expression.Table{Rows: new(table.Current)}}
	c.Table.Key, _ = c.String("request.path")
	rows := table.New()
	if err := rows.Put("2000,00", []table.Field{{Column: "quota", Value: "2000,00"}, {Column: "price", Value: "9.50"}}); err != nil {
		t.Fatal(err)
	}
	c.Table.Rows.Store(rows.Table())
	for source, want := range map[string]int64{ // 0: it fails
		"int(row['quota'])": 2000, "['a'].map(x, int(row.quota))[0]": 2000, "int(row['quota'] == '' ? '1' : row['quota'])": 2000,
		"int(row['price'])": 0, "int(request.path)": 0, "['a'].map(x, int(request.path))[0]": 0,
	} {
		e, err := c.Int(source)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Path: "2000,00"}}); (err != nil) != (want == 0) || err == nil && got != want {
			t.Errorf("%s is %d (%v), want %d", source, got, err, want)
		}
	}
}
