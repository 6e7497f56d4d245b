package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// standIn replaces kind and kubectl. It appends each command line to the file "calls".
const standIn = `#!/bin/sh
echo "${0##*/} $*" >>calls
case "$*" in
  "get clusters") printf 'dev\nother\n' ;;
  "load image-archive "*) test -s "$3" ;;
  "config current-context") echo production ;;
  *"get nodes"*) cat nodes.json ;;
  *"get pods"*) cat objects.json ;;
esac
`

const (
	isReady    = `"conditions": [{"type": "Ready", "status": "True"}]`
	cannotPull = `"containerStatuses": [{"state": {"waiting": {"reason": "ErrImagePull", "message": "401 Unauthorized"}}}]`
)

// managerPod returns a pod whose image admission has rewritten for a mirror.
func managerPod(image, status string) string {
	return fmt.Sprintf(`{"kind": "Pod", "metadata": {"name": "m", "labels": {"app.kubernetes.io/component": "manager"}},
		"spec": {"containers": [{"image": "mirror/manager", "env": [{"name": "ENFORCER_IMAGE", "value": %q}]}]}, "status": {%s}}`,
		strings.Replace(image, "/manager:", "/enforcer:", 1), status)
}

func defaultPool(spec, image, status string) string {
	return fmt.Sprintf(`{"kind": "EnforcerPool", "metadata": {"name": "default"}, "spec": {%s}, "status": {"image": %q, %s}}`, spec, image, status)
}

// withCluster prepares a cluster whose pods run the images of a registry.
func withCluster(t *testing.T, registry, managerStatus string) {
	inRepository(t)
	write(t, "path/kind", standIn)
	write(t, "path/kubectl", standIn)
	dir, err := filepath.Abs("path")
	check(t, err)
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	const node = `{"status": {"nodeInfo": {"operatingSystem": %q, "architecture": %q}}}`
	write(t, "nodes.json", fmt.Sprintf(`{"items": [`+node+","+node+","+node+"]}", "linux", runtime.GOARCH, "windows", "386", "linux", runtime.GOARCH))
	write(t, "objects.json", `{"items": [`+managerPod(registry+"/manager:v1.2.3", managerStatus)+","+defaultPool("", registry+"/enforcer:v1.2.3", isReady)+"]}")
}

func TestDeployToKind(t *testing.T) {
	withCluster(t, defaultRegistry, isReady)
	wantError(t, release(t, "deploy --kind de"), "kind create cluster --name de")
	check(t, release(t, "deploy --kind dev"))
	wantInFile(t, "calls", `kind load image-archive bin/images/manager.tar --name dev
kind load image-archive bin/images/enforcer.tar --name dev
kubectl --context kind-dev apply --server-side -f bin/install.yaml
`)
	for _, program := range []string{"manager", "enforcer"} {
		name, images := imagesIn(t, "bin/images/"+program+".tar")
		wantInFile(t, "bin/install.yaml", name+"\n")
		if len(images) != 1 || images[native] == nil {
			t.Errorf("%s has %d images, want only %s", name, len(images), native)
		}
	}
}

func TestDeployToARegistryWithAPassword(t *testing.T) {
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	withCluster(t, host, isReady)

	wantError(t, release(t, "deploy --registry "+host), "docker login "+host)
	if _, err := os.Stat("bin"); err == nil || strings.Contains(read(t, "calls"), "apply") {
		t.Error("deploy went on without access to the registry")
	}

	write(t, "config.json", fmt.Sprintf(`{"auths": {%q: {"username": "jane", "password": "secret"}}}`, host))
	check(t, release(t, "deploy --registry "+host))
	wantInFile(t, "calls", "kubectl --context production apply --server-side -f bin/install.yaml")
	for _, image := range []string{host + "/manager:v1.2.3", host + "/enforcer:v1.2.3"} {
		wantInFile(t, "bin/install.yaml", image+"\n")
		tag, err := name.NewTag(image)
		check(t, err)
		index, err := remote.Index(tag, remote.WithAuthFromKeychain(authn.DefaultKeychain))
		check(t, err)
		check(t, validate.Index(index))
	}
}

func TestDeployFailsIfANodeCannotPull(t *testing.T) {
	withCluster(t, defaultRegistry, cannotPull)
	wantError(t, release(t, "deploy --kind dev --timeout 1ms"), "Pod m: ErrImagePull: 401 Unauthorized")
}

func TestRolledOut(t *testing.T) {
	const rolling = `"conditions": [{"type": "Ready", "status": "False", "message": "1 of 3 are new"}]`
	oldManager, newManager := managerPod("r/manager:1", isReady), managerPod("r/manager:2", isReady)
	oldPool := defaultPool("", "r/enforcer:1", isReady)
	for name, tc := range map[string]struct {
		objects []string
		want    string
	}{
		"the old release is ready":     {[]string{oldManager, oldPool}, "no pod runs r/manager:2"},
		"the new manager cannot start": {[]string{managerPod("r/manager:2", cannotPull), oldManager, oldPool}, "ErrImagePull"},
		"no pool":                      {[]string{newManager}, "has not created the pool"},
		"before the election":          {[]string{newManager, oldPool}, "not all enforcers run r/enforcer:2"},
		"during the rollout":           {[]string{newManager, defaultPool("", "r/enforcer:1", rolling)}, "1 of 3 are new"},
		"before the manager sees a change": {
			[]string{newManager, strings.Replace(defaultPool("", "r/enforcer:2", isReady), `"name"`, `"generation": 2, "name"`, 1)}, "has not seen the last change",
		},
		"complete":                  {[]string{newManager, oldManager, defaultPool("", "r/enforcer:2", isReady)}, "<nil>"},
		"a pool with its own image": {[]string{newManager, defaultPool(`"image": "mine"`, "mine", isReady)}, "<nil>"},
	} {
		var objects []object
		check(t, json.Unmarshal([]byte("["+strings.Join(tc.objects, ",")+"]"), &objects))
		o := options{registry: "r", version: "2"}
		if got := fmt.Sprint(o.rolledOut(objects)); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s, want %q", name, got, tc.want)
		}
	}
}
