# Runs a make target as root on Debian 12, for the other workflows. The test cluster needs root,
# and the Envoy module needs a C library that is no newer than that of Envoy's images.
name: Make
on:
  workflow_call:
    inputs:
      target: {type: string, required: true}
      step: {type: string, default: ""}  # of the target ci, or a part of the soak
      timeout-minutes: {type: number, default: 90}
permissions:
  contents: read
jobs:
  make:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.timeout-minutes }}
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
      volumes:
      - /tmp  # nodes mount overlays there, which the container's own overlay cannot hold
      - /lib/modules:/lib/modules:ro  # the test cluster needs br_netfilter, which runners don't load
    env:
      GOCACHE: /go/cache
      # The clone belongs to the runner's user, and git would refuse it.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
    - uses: actions/checkout@v7
      with: {fetch-depth: 0, persist-credentials: false}
    - uses: actions/cache@v5
      if: inputs.target != 'release'
      with:
        path: |
          /go/cache
          /go/pkg/mod
        # The runner's user computes the key again after the job, and cannot search the folders that root leaves in bin.
        key: ${{ inputs.target }}-${{ inputs.step }}-${{ hashFiles('go.sum', 'hack/**/go.sum', 'test/**/go.sum') }}
        restore-keys: ${{ inputs.target }}-${{ inputs.step }}-
    - uses: mamba-org/setup-micromamba@v2  # for Traefik, gh and the API server
      if: inputs.target != 'release'
      with: {init-shell: none, generate-run-shell: false, micromamba-binary-path: /usr/local/bin/micromamba, post-cleanup: none}
    - name: Install Python and Node.js
      if: inputs.target != 'release'
      run: |
        micromamba create -qy -p /opt/languages --override-channels -c conda-forge python=3.15 pip nodejs=26
        echo /opt/languages/bin >>"$GITHUB_PATH"
    - run: make "$TARGET" ${TAG:+"VERSION=$TAG" "REPOSITORY=$GITHUB_REPOSITORY"}
      env:
        TARGET: ${{ inputs.target }}
        STEP: ${{ inputs.step }}
        PART: ${{ inputs.step }}
        TAG: ${{ inputs.target == 'release' && github.ref_name || '' }}
    - uses: actions/upload-artifact@v7
      if: inputs.target == 'release'
      with: {name: release, path: bin/release, if-no-files-found: error}
    - uses: actions/upload-artifact@v7
      if: failure()
      with:
        name: failure-${{ inputs.target }}-${{ inputs.step }}
        path: |
          **/testdata/fuzz
          bin/ci/*.log
          bin/local/**/*.log
          /tmp/sluice-cluster/log
