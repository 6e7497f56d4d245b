# Configuration of golangci-lint, which hack/tools pins and `make lint` runs. Each linter in
# the list has a reason; the default set is off.
version: "2"
run:
  allow-serial-runners: true  # wait for a run in another terminal
linters:
  default: none
  enable:
    - bodyclose         # a response body that stays open leaks a connection
    - copyloopvar       # dead code since Go 1.22
    - depguard          # the layers; test/layers checks the rest of the architecture
    - errcheck          # an ignored error hides a failure
    - errorlint         # wrapped errors need errors.Is and errors.As
    - forbidigo         # no clock in the core, no printing outside of programs
    - gochecknoglobals  # the core has no mutable package variable
    - govet             # mistakes that the compiler accepts
    - importas          # one name for one package
    - ineffassign       # an unused assignment is a mistake or noise
    - misspell          # spelling mistakes in comments and messages
    - nolintlint        # every nolint comment has a linter and a reason
    - revive            # exported names are documented, receivers are consistent
    - staticcheck       # bugs and simplifications
    - unconvert         # conversions that do nothing
    - unparam           # parameters that are always the same
    - unused            # delete what is no longer used
    - usetesting        # contexts and folders of a test must end with the test
  settings:
    depguard:
      rules:
        api:
          files: ["**/api/**"]
          list-mode: strict
          allow: [$gostd, k8s.io/api/core/v1, k8s.io/api/networking/v1, k8s.io/api/rbac/v1, k8s.io/apimachinery, sigs.k8s.io/controller-runtime/pkg/scheme, sigs.k8s.io/gateway-api/apis/v1]
        core:
          files:
            - "**/internal/limit/*.go"
            - "**/internal/limit/decide/*.go"
            - "**/internal/request/*.go"
            - "**/internal/policy/*.go"
            - "**/internal/policy/expression/*.go"
            - "**/internal/policy/match/*.go"
            - "**/internal/sharing/**"
            - "**/internal/engine/**"
            - "!**/controllers/**"
            - "!$test"
          deny:
            - {pkg: net$, desc: "the core does no I/O: pass the bytes as an argument"}
            - {pkg: net/http, desc: "the core does no I/O: pass the bytes as an argument"}
            - {pkg: os, desc: "the core does no I/O: pass the value as an argument"}
            - {pkg: log, desc: "the core returns errors, its driver logs them"}
            - {pkg: math/rand, desc: "randomness is an argument of the core"}
            - {pkg: github.com/prometheus, desc: "the core returns counts, enforcer/internal/inspection/admin exports them"}
            - {pkg: k8s.io, desc: "the core does not depend on Kubernetes"}
            - {pkg: sigs.k8s.io, desc: "the core does not depend on Kubernetes"}
        plugin:
          files: ["**/plugin/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "main passes the writer for output"}
            - {pkg: google.golang.org/grpc, desc: "the plugin calls enforcers at their admin port"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "the plugin only reads a few objects, which plain HTTP can do"}
    errcheck:
      exclude-functions:
        - fmt.Fprint             # to a terminal, or to a buffer whose Flush returns the error
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.ReadCloser).Close  # after reading, no data can be lost
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: time is an argument of the core
        - pattern: ^fmt\.Print.*$
          msg: libraries do not print
    importas:
      alias:
        - {pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1}
        - {pkg: k8s.io/api/core/v1, alias: corev1}
        - {pkg: k8s.io/api/discovery/v1, alias: discoveryv1}
        - {pkg: k8s.io/apimachinery/pkg/api/errors, alias: apierrors}
        - {pkg: sigs.k8s.io/controller-runtime, alias: ctrl}
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: receiver-naming
        - name: var-naming
          arguments: [[], [], [{skip-package-name-checks: true}]]
        - name: error-strings
        - name: indent-error-flow
  exclusions:
    rules:
      # Only the core must not read the clock. Programs may print.
      - path-except: ^internal/((limit|limit/decide|request|policy|policy/expression|policy/match)/[^/]+$|sharing/|engine/)
        linters: [gochecknoglobals]
      - path-except: ^internal/((limit|limit/decide|request|policy|policy/expression|policy/match)/[^/]+$|sharing/|engine/)
        text: time is an argument
        linters: [forbidigo]
      - path: ^internal/sharing/queueing/
        text: ^Bounds is a global variable # a constant table
        linters: [gochecknoglobals]
      - path: ^(cmd|hack|test)/
        text: libraries do not print
        linters: [forbidigo]
      - path: _test\.go$
        linters: [gochecknoglobals, forbidigo, unparam, errcheck]
formatters:
  enable: [gofumpt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/sluice-dev/sluice]
