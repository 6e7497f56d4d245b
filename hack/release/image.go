package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// user is the user and group ID of the programs: the common "nonroot" user, without a name.
const user = 65532

// The enforcer stores its counts in stateVolume, unless it is told otherwise. The manager mounts the journal at the same path, so
// the container runtime creates no volume for its pods.
const (
	stateHome   = "/var/lib"
	stateVolume = stateHome + "/sluice"
)

// An archive names its image twice: for containerd, and for all other tools.
const (
	nameAnnotation = "io.containerd.image.name"
	tagAnnotation  = "org.opencontainers.image.ref.name"
)

// writeImages writes an OCI archive for each package, and returns the paths of the archives.
func (o *options) writeImages(ctx context.Context, dir string, packages ...string) (archives []string, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for _, pkg := range packages {
		program := filepath.Base(pkg)
		var index v1.ImageIndex = empty.Index
		for _, p := range o.imagePlatforms() {
			files, err := o.imageFiles(ctx, dir, pkg, p)
			if err != nil {
				return nil, err
			}
			image, err := o.newImage(program, p, files)
			if err != nil {
				return nil, err
			}
			index = mutate.AppendManifests(index, mutate.IndexAddendum{
				Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: p.os, Architecture: p.arch}},
			})
		}
		file := filepath.Join(dir, program+".tar")
		if err := writeArchive(file, index, map[string]string{nameAnnotation: o.image(program), tagAnnotation: o.version}); err != nil {
			return nil, err
		}
		o.say("wrote %s to %s", o.image(program), file)
		archives = append(archives, file)
	}
	return archives, nil
}

// imageFiles builds the content of an image. It also writes the list of modules to dir.
func (o *options) imageFiles(ctx context.Context, dir, pkg string, p platform) ([]entry, error) {
	program := filepath.Base(pkg)
	binary, err := o.compile(ctx, pkg, p)
	if err != nil {
		return nil, err
	}
	files := []entry{{name: program, mode: 0o755, content: binary}}
	switch program {
	case "enforcer": // Deployments of envoyproxy/ratelimit start /bin/ratelimit
		files = append(files, entry{name: "bin/", mode: 0o755}, entry{name: "bin/ratelimit", mode: 0o755, link: "../enforcer"})
		// A new volume inherits the owner and the mode. The group is for platforms that choose another user, with the group root.
		files = append(files, entry{name: "var/", mode: 0o755}, entry{name: stateHome[1:] + "/", mode: 0o755},
			entry{name: stateVolume[1:] + "/", mode: 0o770, owner: user})
	case "envoy-module": // the program only copies the library, so the list describes the library
		if binary, err = o.compileModule(ctx, p); err != nil {
			return nil, err
		}
		files = append(files, entry{name: "libsluice.so", mode: 0o755, content: binary})
	}
	bom, err := billOfMaterials(binary, o.version)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pkg, err)
	}
	files = append(files, entry{name: "sbom.cdx.json", mode: 0o644, content: bom})
	return files, os.WriteFile(filepath.Join(dir, program+"."+p.arch+".cdx.json"), bom, 0o644)
}

// newImage returns an image with one layer.
func (o *options) newImage(program string, p platform, files []entry) (v1.Image, error) {
	compressed, err := tarGzipOf(files)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(compressed)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	config := v1.Config{User: fmt.Sprintf("%d:%d", user, user), Entrypoint: []string{"/" + program}, WorkingDir: "/", Labels: map[string]string{
		"org.opencontainers.image.version":  o.version,
		"org.opencontainers.image.revision": o.revision,
		"org.opencontainers.image.source":   o.homepage(),
		"org.opencontainers.image.licenses": "Apache-2.0",
	}}
	if program == "enforcer" {
		config.Env = []string{"XDG_STATE_HOME=" + stateHome}
		config.Volumes = map[string]struct{}{stateVolume: {}}
	}
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{OS: p.os, Architecture: p.arch, RootFS: v1.RootFS{Type: "layers"}, Config: config})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(base, layer)
}

// writeArchive writes an OCI image layout as a tar file. The layout has a single tag, because
// skopeo does not choose among several.
func writeArchive(file string, index v1.ImageIndex, annotations map[string]string) error {
	return inTempDir(func(dir string) error {
		top := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Descriptor: v1.Descriptor{Annotations: annotations}})
		if _, err := layout.Write(dir, top); err != nil {
			return err
		}
		files, err := readTree(dir, "")
		if err != nil {
			return err
		}
		archive, err := tarOf(files)
		if err != nil {
			return err
		}
		return os.WriteFile(file, archive, 0o644)
	})
}

// readArchive returns the name and the images of an archive. The images read their layers from dir.
func readArchive(file, dir string) (string, v1.ImageIndex, error) {
	archive, err := os.ReadFile(file)
	if err != nil {
		return "", nil, err
	}
	if err := extract(bytes.NewReader(archive), dir); err != nil {
		return "", nil, err
	}
	top, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		return "", nil, err
	}
	list, err := top.IndexManifest()
	if err != nil {
		return "", nil, err
	}
	if len(list.Manifests) != 1 {
		return "", nil, fmt.Errorf("the archive has %d tags instead of one: build it again with make images", len(list.Manifests))
	}
	index, err := top.ImageIndex(list.Manifests[0].Digest)
	return list.Manifests[0].Annotations[nameAnnotation], index, err
}
