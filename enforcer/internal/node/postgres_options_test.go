package node

import (
	"path/filepath"
	"testing"
	"time"
)

func TestAPodStartsWithABrokenSecret(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "uri")
	o := Options{PoolNamespace: "limits", Postgres: PostgresOptions{URLFile: missing}}
	if err := o.validate(); err != nil {
		t.Error(err)
	}
	if want := (PostgresOptions{URLFile: missing, Pool: "default", Retention: 400 * 24 * time.Hour}); o.Postgres != want {
		t.Errorf("the options are %+v, want %+v", o.Postgres, want)
	}
}
