package main

import (
	"archive/tar"
	"debug/elf"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// imagesIn returns the name of an archive, and its images by platform.
func imagesIn(t *testing.T, file string) (string, map[string]v1.Image) {
	t.Helper()
	name, index, err := readArchive(file, t.TempDir())
	check(t, err)
	check(t, validate.Index(index))
	list, err := index.IndexManifest()
	check(t, err)
	images := map[string]v1.Image{}
	for _, d := range list.Manifests {
		images[d.Platform.String()], err = index.Image(d.Digest)
		check(t, err)
	}
	return name, images
}

// filesIn returns the content of each file of an image, and the target of each link.
func filesIn(t *testing.T, image v1.Image) map[string]string {
	t.Helper()
	layers, err := image.Layers()
	if err != nil || len(layers) != 1 {
		t.Fatalf("%d layers (%v), want 1", len(layers), err)
	}
	layer, err := layers[0].Uncompressed()
	check(t, err)
	defer layer.Close()
	files := map[string]string{}
	for r := tar.NewReader(layer); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		check(t, err)
		content, err := io.ReadAll(r)
		check(t, err)
		files[h.Name] = string(content) + h.Linkname
	}
}

func TestAnImageIsOneProgramForEachPlatform(t *testing.T) {
	inRepository(t)
	check(t, release(t, "images ./cmd/manager --registry example.com/team/"))
	name, images := imagesIn(t, "bin/images/manager.tar")
	if name != "example.com/team/manager:v1.2.3" || len(images) != 2 {
		t.Fatalf("%s has %d images, want example.com/team/manager:v1.2.3 with 2", name, len(images))
	}
	for platform, machine := range map[string]elf.Machine{"linux/amd64": elf.EM_X86_64, "linux/arm64": elf.EM_AARCH64} {
		c, err := images[platform].ConfigFile()
		check(t, err)
		if c.Platform().String() != platform || c.Config.User != "65532:65532" || !slices.Equal(c.Config.Entrypoint, []string{"/manager"}) ||
			c.Config.Labels["org.opencontainers.image.version"] != "v1.2.3" {
			t.Errorf("config %+v, want %s, a user that is not root, /manager and v1.2.3", c, platform)
		}
		files := filesIn(t, images[platform])
		program, err := elf.NewFile(strings.NewReader(files["manager"]))
		check(t, err)
		if len(files) != 2 || program.Machine != machine {
			t.Errorf("%s has %d files and a program for %v, want 2 and %v", platform, len(files), program.Machine, machine)
		}
		var bom struct {
			BOMFormat  string
			Components []component
			Metadata   struct{ Component component }
		}
		check(t, json.Unmarshal([]byte(files["sbom.cdx.json"]), &bom))
		if bom.BOMFormat != "CycloneDX" || bom.Metadata.Component.Version != "v1.2.3" || bom.Components[0].Name != "std" {
			t.Errorf("list of modules %+v, want CycloneDX for v1.2.3, with std first", bom)
		}
	}
}

func TestAdditionalFiles(t *testing.T) {
	inRepository(t)
	check(t, release(t, "images ./cmd/enforcer ./cmd/envoy-module --platforms "+native))
	_, enforcer := imagesIn(t, "bin/images/enforcer.tar")
	if got := filesIn(t, enforcer[native])["bin/ratelimit"]; got != "../enforcer" {
		t.Errorf("/bin/ratelimit links to %q, want the enforcer", got)
	}
	c, err := enforcer[native].ConfigFile()
	check(t, err)
	if _, ok := c.Config.Volumes["/var/lib/sluice"]; !ok || !slices.Contains(c.Config.Env, "XDG_STATE_HOME=/var/lib") {
		t.Errorf("config %+v, want the default folder on a volume", c.Config)
	}
	content := mutate.Extract(enforcer[native])
	defer content.Close()
	for files := tar.NewReader(content); ; {
		h, err := files.Next()
		check(t, err)
		if path.Clean(h.Name) == "var/lib/sluice" {
			if mode := h.FileInfo().Mode(); h.Uid != 65532 || mode != fs.ModeDir|0o770 {
				t.Errorf("the volume has the owner %d and the mode %v, want a folder of the image's user", h.Uid, mode)
			}
			break
		}
	}
	_, module := imagesIn(t, "bin/images/envoy-module.tar")
	if files := filesIn(t, module[native]); files["libsluice.so"] == "" || !strings.Contains(files["sbom.cdx.json"], "cmd/library") {
		t.Error("the image of the module lacks the library, or the library's list of modules")
	}
}
