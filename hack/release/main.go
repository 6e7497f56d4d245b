// Command release builds, pushes and installs Sluice, without Docker.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/spf13/pflag"
)

const usage = `Build, push and install Sluice, without Docker. Run it in the top folder of the repository.

Usage:
  release images PACKAGE...   write the OCI archive OUT/images/NAME.tar for each program
  release push ARCHIVE...     push archives to the registry that they were built for
  release manifest            write OUT/install.yaml
  release deploy              do all three for manager and enforcer, install them, and wait
  release bundle              write all files of a release to OUT/release/VERSION
  release registry            print the prefix of the images' names

An image contains the program and /sbom.cdx.json, a CycloneDX list of its modules, but no
shell and no libraries. The same sources, Go version and flags give the same bytes. Pushing
uses the credentials of "docker login" or "podman login".

Examples:
  make deploy REGISTRY=registry.example.com/sluice
  make deploy KIND=kind IMAGES=--timeout=2m
  make images IMAGES=--platforms=linux/arm64
  ctr -n k8s.io images import bin/images/enforcer.tar

Flags:
`

const (
	// defaultRegistry is the registry that config/default and the chart name.
	defaultRegistry = "ghcr.io/sluice-dev"

	// defaultRepository is the one on GitHub that links in the chart name.
	defaultRepository = "sluice-dev/sluice"

	github = "https://github.com/"
)

// validTag matches the tags that the OCI distribution specification allows.
var validTag = regexp.MustCompile(`^\w[\w.-]{0,127}$`)

// validRepository matches the name of a repository on GitHub.
var validRepository = regexp.MustCompile(`^[\w-]+/[\w.-]+$`)

// options are the command line, and the writer for progress.
type options struct {
	command string
	args    []string

	out                      string
	repository, registryHost string
	registry, kind           string
	version, revision        string
	platforms                platforms // of images; empty selects the default of the command
	pluginPlatforms          platforms
	downloads                string
	timeout                  time.Duration

	progress io.Writer
	began    time.Time
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args, out)
	if err != nil {
		return err
	}
	switch o.command {
	case "images":
		_, err = o.writeImages(ctx, o.out+"/images", o.args...)
	case "push":
		err = o.push(ctx, o.args)
	case "manifest":
		_, err = o.writeManifest(o.out)
	case "deploy":
		err = o.deploy(ctx)
	case "bundle":
		err = o.bundle(ctx)
	case "registry":
		_, err = fmt.Fprintln(out, o.registry)
	default:
		err = fmt.Errorf("no command %q: use images, push, manifest, deploy, bundle or registry", o.command)
	}
	return err
}

// parse reads the command line. For --help it writes to out and returns pflag.ErrHelp.
func parse(args []string, out io.Writer) (*options, error) {
	o := &options{progress: out, began: time.Now(), pluginPlatforms: platforms{
		{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"},
	}}
	set := pflag.NewFlagSet("release", pflag.ContinueOnError)
	set.SortFlags = false
	set.Usage = func() { fmt.Fprint(out, usage+set.FlagUsagesWrapped(100)) }
	set.StringVar(&o.out, "out", "bin", "`folder` for the results")
	set.StringVar(&o.registry, "registry", "", "`prefix` of the images' names (default: that of the repository, but deploy never pushes there by default)")
	set.StringVar(&o.repository, "repository", "", "`OWNER/NAME` on GitHub, which gives the registry, the downloads and the links (default "+defaultRepository+")")
	set.StringVar(&o.registryHost, "registry-host", "ghcr.io", "`host` of the repository's registry")
	set.StringVar(&o.version, "version", "", "`tag` of the images, and version that the programs report")
	set.StringVar(&o.revision, "revision", "unknown", "`commit` that the programs report")
	set.Var(&o.platforms, "platforms", "platforms of the images (default linux/amd64,linux/arm64; for deploy, the platforms of the nodes)")
	set.StringVar(&o.kind, "kind", "", "deploy: `name` of a kind cluster, which gets the images without a registry")
	set.DurationVar(&o.timeout, "timeout", 20*time.Minute, "deploy: how long to wait for the pods; enforcers with very many clients need minutes to copy their counts")
	set.Var(&o.pluginPlatforms, "plugin-platforms", "bundle: platforms of the kubectl plugin")
	set.StringVar(&o.downloads, "downloads", "", "bundle: krew downloads the plugin from `URL`/VERSION (default: the releases of the repository)")
	if err := set.Parse(args); err != nil {
		return nil, err
	}
	if set.NArg() > 0 {
		o.command = set.Arg(0)
		o.args = set.Args()[1:]
	}
	if o.command == "deploy" && (o.registry == "") == (o.kind == "") {
		return nil, errors.New("choose one place for the images: make deploy REGISTRY=registry.example.com/sluice, or make deploy KIND=NAME for a kind cluster")
	}
	o.repository = cmp.Or(o.repository, defaultRepository)
	o.registry = cmp.Or(strings.TrimSuffix(o.registry, "/"), o.ownRegistry())
	o.downloads = cmp.Or(o.downloads, o.homepage()+"/releases/download")
	return o, o.validate()
}

// ownRegistry returns a registry to which the workflows of the repository can push. Other owners have other images too, so
// theirs are below the repository's name. Registries allow neither capitals nor all the punctuation that GitHub does.
func (o *options) ownRegistry() string {
	owner, name, _ := strings.Cut(strings.ToLower(o.repository), "/")
	if o.repository == defaultRepository {
		return path.Join(o.registryHost, owner)
	}
	words := regexp.MustCompile(`[a-z0-9]+`).FindAllString(name, -1)
	return path.Join(o.registryHost, owner, strings.Join(words, "-"))
}

func (o *options) homepage() string { return github + o.repository }

// validate reports mistakes before a build that takes minutes.
func (o *options) validate() error {
	if !validRepository.MatchString(o.repository) || strings.HasSuffix(o.repository, ".git") {
		return fmt.Errorf("REPOSITORY=%q: write the owner and the name on GitHub, such as alice/sluice", o.repository)
	}
	if strings.Contains(o.registry, "-/") {
		return fmt.Errorf("%s cannot have images, because a part of its name ends with a hyphen: set another REGISTRY", o.registry)
	}
	// Nodes keep an image that they have, so a tag must name one build.
	if !validTag.MatchString(o.version) || o.version == "latest" {
		return fmt.Errorf("VERSION=%q cannot be the tag of one build: write a version such as VERSION=v1.2.3", o.version)
	}
	if _, err := name.NewTag(o.image("manager"), name.StrictValidation); err != nil || strings.Contains(o.registry, "//") {
		return fmt.Errorf("REGISTRY=%q: write a host and a path in lower case, such as registry.example.com/sluice or docker.io/USER", o.registry)
	}
	for _, p := range o.platforms {
		if p.os != "linux" {
			return fmt.Errorf("--platforms %s: images are for Linux: write linux/%s", p, p.arch)
		}
	}
	switch takesArgs := o.command == "images" || o.command == "push"; {
	case takesArgs && len(o.args) == 0:
		return fmt.Errorf("%s needs at least one argument: see --help", o.command)
	case !takesArgs && len(o.args) > 0:
		return fmt.Errorf("unexpected argument %q: see --help", o.args[0])
	}
	return nil
}

// image returns the name and tag of a program's image.
func (o *options) image(program string) string { return o.registry + "/" + program + ":" + o.version }

// say prints a line of progress with the time since the start.
func (o *options) say(format string, args ...any) {
	fmt.Fprintf(o.progress, "%6.1fs  %s\n", time.Since(o.began).Seconds(), fmt.Sprintf(format, args...))
}
