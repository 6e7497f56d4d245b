# `make` lists the targets. They need only Go, make, bash and git.
SHELL := /usr/bin/env bash -o pipefail
.DEFAULT_GOAL := help

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null)
REVISION ?= $(shell git rev-parse HEAD 2>/dev/null)
LDFLAGS := -s -w $(foreach it,release=$(VERSION) commit=$(REVISION),-X github.com/sluice-dev/sluice/internal/version.$(it))
# The race detector needs a C compiler. Without one, tests run without the race detector.
RACE := $(shell command -v $${CC:-gcc} >/dev/null && echo -race)
LINT := bin/golangci-lint
ASSETS = $(shell hack/kube/build.sh)

##@ Use

.PHONY: help
help: ## List the targets
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: run
run: build kube ## Start an API server, the manager and three enforcers on this machine; Ctrl-C stops them
	@exec $(LOCAL) run

.PHONY: demo
demo: build kube ## Start the same, check its behaviour, and stop it
	@exec $(LOCAL) demo

.PHONY: standalone
standalone: build ## Start three enforcers with the policies of config/samples, without Kubernetes
	@exec bin/local/local $(PORTS) standalone

.PHONY: build
build: ## Build bin/manager, bin/enforcer, bin/kubectl-sluice and bin/local/local
	@mkdir -p bin/local
	go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...
	go build -trimpath -o bin/local/local ./hack/local

.PHONY: images
images: ## Build images of manager and enforcer in bin/images, for amd64 and arm64; IMAGES=--help lists the flags
	go run ./hack/image --version '$(VERSION)' --revision '$(REVISION)' --tags '$(VERSION),latest' $(IMAGES) ./cmd/manager ./cmd/enforcer

.PHONY: module
module: ## Build the module for Envoy, bin/module/ARCH/libsluice.so; MODULE='amd64 arm64' selects architectures
	@LDFLAGS='$(LDFLAGS)' hack/module.sh $(MODULE)

.PHONY: module-image
module-image: ## Build the image with the module for Envoy, for amd64 and arm64
	$(MAKE) module MODULE='amd64 arm64'
	go run ./hack/image --version '$(VERSION)' --revision '$(REVISION)' --tags '$(VERSION),latest' --files bin/module/ARCH/libsluice.so $(IMAGES) ./cmd/envoy-module

.PHONY: install-yaml
install-yaml: kube ## Write bin/install.yaml: config/default in one file, with the images of this VERSION
	$(ASSETS)/kubectl kustomize config/default | sed 's|\(ghcr.io/sluice-dev/[a-z]*\):latest|\1:$(VERSION)|' >bin/install.yaml

##@ Check

.PHONY: test
test: export RAPID_SEED ?= 1# the same properties in each run; with 0, each run draws new ones
test: kube ## Run unit and integration tests, with a real API server and the race detector
	KUBEBUILDER_ASSETS="$(ASSETS)" go test $(RACE) -timeout 20m ./...
	go test -timeout 20m ./enforcer/account ./enforcer/engine ./enforcer/lease ./enforcer/internal/sim/table/scenario # tests of memory, allocations and time, which the race detector would change
	cd hack/install && KUBEBUILDER_ASSETS="$(ASSETS)" go test -count 1 ./... # the Helm chart, and the samples for Flux and Argo CD
	cd test/crd/oldest && go test -count 1 ./... # the CRDs with the oldest supported Kubernetes
	cd hack/monitoring && go test -count 1 ./... # the metrics and the runbooks of the alerts

.PHONY: alerts
alerts: ## Check the alerts with promtool, and run their tests
	promtool=$$(hack/monitoring/promtool.sh) && cd hack/monitoring && PROMTOOL=$$promtool go test -count 1 -run Promtool -v ./...

.PHONY: console
console: build ## Test the console in headless Chromium (20 seconds); SCREENSHOTS=FOLDER keeps pictures of it
	chromium=$$(hack/console/chromium.sh) && cd hack/console && CHROMIUM=$$chromium SCREENSHOTS='$(abspath $(SCREENSHOTS))' go test -count 1 -v ./...

.PHONY: verify
verify: generate manifests docs tidy lint ## Run the linter, and check that generated files and go.mod are up to date
	@git diff --exit-code || { echo "verify: these files were out of date and are updated now: commit them"; exit 1; }
	@test -z "$$(git status --porcelain)" || { git status --short; echo "verify: these files are not committed"; exit 1; }

.PHONY: lint
lint: $(LINT) ## Run golangci-lint, pinned in hack/tools
	$(LINT) run ./...
	cd hack/install && ../../$(LINT) run ./...
	cd test/crd/oldest && ../../../$(LINT) run ./...
	cd hack/monitoring && ../../$(LINT) run ./...
	cd hack/proto && ../../$(LINT) run ./...
	cd hack/console && ../../$(LINT) run ./...

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (10s)
	hack/fuzz.sh $(or $(FUZZTIME),10s)

.PHONY: bench
bench: ## Run the benchmarks of the core
	go test -run '^$$' -bench . -benchmem ./enforcer/...

.PHONY: sim
sim: ## Simulate sharing and print the results with their goals; SIM=--short is quicker, SIM=--help lists the flags
	go run ./enforcer/internal/sim/table $(SIM)

.PHONY: keys
keys: ## Simulate exact limits of a million clients on a thousand enforcers (2 minutes, 4 GB)
	go test -count 1 -timeout 20m -run SharesTheKeysEvenly -v ./enforcer/lease -nodes 1000 -keys 1000000

.PHONY: accuracy
accuracy: build ## Compare what 3 and 10 real enforcers admit with the limits (19 minutes); BENCH=--help lists the flags
	go build -trimpath -o bin/local/bench ./hack/bench
	@exec bin/local/bench accuracy --check $(BENCH)

.PHONY: cost
cost: build ## Measure the CPU, traffic and latency of real enforcers (8 minutes); BENCH=--help lists the flags
	go build -trimpath -o bin/local/bench ./hack/bench
	@exec bin/local/bench cost --check $(BENCH)

.PHONY: envoy
envoy: build module ## Check the module in a real Envoy: counts, failures, load (2 minutes); ENVOY=--help lists the flags
	go build -trimpath -o bin/local/envoy ./hack/envoy
	@exec bin/local/envoy --envoy "$$(hack/proxies/install.sh envoy)" check $(ENVOY)

.PHONY: bench-envoy
bench-envoy: build module ## Measure Envoy without a limit, with its own, and with Sluice (5 minutes); needs h2load
	go build -trimpath -o bin/local/envoy ./hack/envoy
	@exec bin/local/envoy --envoy "$$(hack/proxies/install.sh envoy)" bench $(ENVOY)

.PHONY: proxies
proxies: build module ## Check docs/proxies.md with real nginx, HAProxy, Caddy and Envoy (1 minute, 4 the first time); PROXIES=--help lists the flags
	@mkdir -p bin/proxies
	hack/proxies/install.sh >bin/proxies/programs
	go build -trimpath -o bin/local/proxies ./hack/proxies
	@exec bin/local/proxies $(PROXIES)

.PHONY: gateway
gateway: ## Check three enforcers as the limiter of a real Envoy Gateway (root on Linux; 1 minute, 20 the first time)
	hack/gateway/run.sh

.PHONY: scale
scale: build kube ## Measure the time of a change with 1,000 policies, and the manager's memory with 10,000 (5 minutes)
	@exec $(LOCAL) scale

.PHONY: e2e
e2e: build bin/helm ## Test installation, failures under load and upgrades on a real cluster of three nodes (root on Linux); E2E='-test.run /kill' selects scenarios, FROM=REVISION the old release
	hack/cluster/cluster.sh preflight
	hack/kube/build.sh --all >/dev/null
	$(MAKE) install-yaml images IMAGES=--platforms=linux/$(shell go env GOARCH)
	go test -c -tags e2e -o bin/local/e2e.test ./test/e2e
	export PREVIOUS=$$(hack/previous.sh $(FROM)) && cd test/e2e && \
		../../hack/cluster/cluster.sh run 3 ../../bin/local/e2e.test -test.v -test.timeout 30m $(E2E)

##@ Change

.PHONY: generate
generate: ## Generate the DeepCopy functions, the Grafana dashboard, and the code of the gRPC API
	go tool controller-gen object paths=./api/...
	cd hack/monitoring && go run .
	cd hack/proto && go run .

.PHONY: manifests
manifests: ## Generate the CRDs from the types, and copy them and the roles to the chart
	go tool controller-gen crd paths=./api/... output:crd:dir=config/crd/bases
	cp config/crd/bases/*.yaml charts/sluice/files/crd/
	cp config/rbac/manager.yaml config/rbac/users.yaml charts/sluice/files/rbac/
	cp config/monitoring/podmonitor.yaml config/monitoring/rules.yaml config/monitoring/dashboard.json charts/sluice/files/monitoring/

.PHONY: docs
docs: build bin/crd-ref-docs ## Generate docs/reference from the programs and the API types
	go run ./hack/docs
	bin/crd-ref-docs --log-level ERROR --config hack/docs/api/config.yaml --templates-dir hack/docs/api \
		--source-path api/v1alpha1 --renderer markdown --output-path docs/reference/api.md

.PHONY: tidy
tidy: ## Run go mod tidy in every module
	go mod tidy
	cd hack/console && go mod tidy
	cd hack/docs/api && go mod tidy
	cd hack/install && go mod tidy
	cd hack/kube && go mod tidy
	cd hack/monitoring && go mod tidy
	cd hack/proto && go mod tidy
	cd hack/proxies/caddy && go mod tidy
	cd hack/tools && go mod tidy
	cd test/crd/oldest && go mod tidy

.PHONY: kube
kube: ## Build etcd, kube-apiserver and kubectl once (about 5 minutes), or use KUBEBUILDER_ASSETS
	@hack/kube/build.sh >/dev/null

PORTS = $(addprefix --base-port=,$(BASE_PORT))
LOCAL = bin/local/local $(PORTS) --assets "$(ASSETS)"

$(LINT): hack/tools/go.mod
	cd hack/tools && go build -o ../../$(LINT) github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@touch $(LINT)

bin/helm: hack/install/go.mod
	cd hack/install && go build -o ../../bin/helm helm.sh/helm/v4/cmd/helm
	@touch bin/helm

bin/crd-ref-docs: hack/docs/api/go.mod
	cd hack/docs/api && go build -o ../../../bin/crd-ref-docs github.com/elastic/crd-ref-docs
	@touch bin/crd-ref-docs
