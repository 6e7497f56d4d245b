package main

import (
	"compress/gzip"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const (
	bundleLine = "bundle --registry example.com/team --downloads https://example.com/get --platforms " + native + " --plugin-platforms windows/amd64," + native
	bundleDir  = "bin/release/v1.2.3/"
)

// unpack extracts a compressed archive of the release, and returns the folder.
func unpack(t *testing.T, name string) string {
	t.Helper()
	plain, err := gzip.NewReader(strings.NewReader(read(t, bundleDir+name)))
	check(t, err)
	dir := t.TempDir()
	check(t, extract(plain, dir))
	return dir
}

func TestBundle(t *testing.T) {
	inRepository(t)
	check(t, release(t, bundleLine))

	t.Run("checksums cover every file", func(t *testing.T) {
		var got []string
		for line := range strings.Lines(read(t, bundleDir+"checksums.txt")) {
			sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
			got = append(got, name)
			if sum != checksum([]byte(read(t, bundleDir+name))) {
				t.Errorf("wrong checksum of %s", name)
			}
		}
		want := strings.Fields(strings.ReplaceAll(`enforcer.ARCH.cdx.json enforcer.tar
			envoy-module.ARCH.cdx.json envoy-module.tar envoy-module_v1.2.3_linux_ARCH.tar.gz install.yaml
			kubectl-sluice_v1.2.3_linux_ARCH.tar.gz kubectl-sluice_v1.2.3_windows_amd64.tar.gz
			manager.ARCH.cdx.json manager.tar sluice-1.2.3.tgz sluice.yaml`, "ARCH", runtime.GOARCH))
		if !slices.Equal(got, want) {
			t.Errorf("files %q, want %q", got, want)
		}
	})
	t.Run("manifest and chart name the images", func(t *testing.T) {
		wantInFile(t, bundleDir+"install.yaml", "image: example.com/team/manager:v1.2.3\n", "value: example.com/team/enforcer:v1.2.3\n")
		chart := unpack(t, "sluice-1.2.3.tgz") + "/sluice/"
		wantInFile(t, chart+"Chart.yaml", "\nversion: 1.2.3\n", "\nappVersion: v1.2.3\n")
		wantInFile(t, chart+"values.yaml", "repository: example.com/team/manager\n", "repository: example.com/team/enforcer\n")
	})
	t.Run("krew finds the plugin", checkKrewManifest)
	t.Run("the same sources give the same bytes", func(t *testing.T) {
		first := read(t, bundleDir+"checksums.txt")
		write(t, bundleDir+"leftover", "")
		check(t, release(t, bundleLine))
		if second := read(t, bundleDir+"checksums.txt"); first != second {
			t.Errorf("two builds differ:\n%s\n%s", first, second)
		}
	})
}

func checkKrewManifest(t *testing.T) {
	var plugin struct {
		Spec struct {
			Version   string
			Platforms []struct {
				URI, SHA256, Bin string
				Selector         struct{ MatchLabels struct{ OS, Arch string } }
			}
		}
	}
	check(t, yaml.Unmarshal([]byte(read(t, bundleDir+"sluice.yaml")), &plugin))
	if plugin.Spec.Version != "v1.2.3" || len(plugin.Spec.Platforms) != 2 {
		t.Errorf("manifest %+v, want v1.2.3 for two platforms", plugin)
	}
	for _, p := range plugin.Spec.Platforms {
		labels := p.Selector.MatchLabels
		name := path.Base(p.URI)
		if p.URI != "https://example.com/get/v1.2.3/kubectl-sluice_v1.2.3_"+labels.OS+"_"+labels.Arch+".tar.gz" ||
			p.SHA256 != checksum([]byte(read(t, bundleDir+name))) || (labels.OS == "windows") != strings.HasSuffix(p.Bin, ".exe") {
			t.Errorf("%+v does not describe its archive", p)
		}
		dir := unpack(t, name)
		wantInFile(t, dir+"/LICENSE", "the license")
		if info, err := os.Stat(dir + "/" + p.Bin); err != nil || info.Mode()&0o100 == 0 {
			t.Errorf("%s has no executable %s (%v)", name, p.Bin, err)
		}
	}
}

func TestTheRepositoryGivesTheRegistry(t *testing.T) {
	for repository, want := range map[string]string{"": defaultRegistry, "Alice/Rate.Limits-": "ghcr.io/alice/rate-limits", github + "a/b": "", "a/b.git": "", "a-/b": ""} {
		var out strings.Builder
		err := run(t.Context(), []string{"registry", "--version", "v1", "--repository", repository}, &out)
		if strings.TrimSpace(out.String()) != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, %v", repository, &out, err)
		}
	}
}
