// Package tutorials follows the tutorials that need no cluster. Package gatewayapi follows the one for a Gateway.
package tutorials

import (
	"io"
	"net"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/guide"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const root = "../.."

func TestPlans(t *testing.T) {
	suite.Only(t, suite.Integration)
	db := pgtest.Start(t)
	team, err := url.Parse(db.URL())
	must(t, err)
	team.User = url.UserPassword("shop_team", "secret")
	r := newReader(t, "enforcer", "kubectl-sluice")
	r.Path = append(r.Path, filepath.Dir(pgtest.Program(t, "psql")))
	r.Env = append(r.Env, "URL="+db.URL(), "TEAM="+team.String(), "PGTZ=UTC")
	r.Follow(root + "/docs/plans.md")
}

func TestModel(t *testing.T) {
	suite.Only(t, suite.Integration)
	followWithEnvoy(t, "model.md")
}

// The page shows the order of answers that are a second apart.
func TestQueue(t *testing.T) {
	suite.Only(t, suite.Timing)
	followWithEnvoy(t, "queue.md")
}

func followWithEnvoy(t *testing.T, page string) {
	install := exec.CommandContext(t.Context(), root+"/hack/proxies/install.sh", "envoy")
	install.Stderr = t.Output()
	envoy, err := install.Output()
	must(t, err)
	r := newReader(t, "enforcer")
	r.Env = append(r.Env, "ENVOY="+strings.TrimSpace(string(envoy)))
	r.Follow(root+"/docs/tutorials/"+page, root+"/config/tutorials/envoy.yaml")
}

// newReader builds some programs, and finds a free port for each one of the tutorials.
func newReader(t *testing.T, programs ...string) *guide.Reader {
	stage, err := program.NewStage(t.Context(), t.TempDir(), "tutorial", io.Discard)
	must(t, err)
	t.Cleanup(stage.Kill)
	r := &guide.Reader{T: t, Stage: stage}
	for _, name := range programs {
		path, err := program.Build(t.Context(), root, t.TempDir(), name)
		must(t, err)
		r.Path = append(r.Path, filepath.Dir(path))
	}
	variables := map[string]string{"8080": "SLUICE_HTTP_LISTEN", "8081": "SLUICE_RLS_LISTEN", "9090": "SLUICE_ADMIN_LISTEN", "8800": "", "8801": ""}
	for port, variable := range variables {
		address, err := stage.Ports.Free(t.Context())
		must(t, err)
		_, free, _ := net.SplitHostPort(address)
		r.Ports = append(r.Ports, port, free)
		if variable != "" {
			r.Env = append(r.Env, variable+"="+address)
		}
	}
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
