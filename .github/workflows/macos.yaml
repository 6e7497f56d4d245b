# Checks that the quick tests need only Go and what macOS ships: bash 3.2, make 3.81 and BSD tools.
name: macOS
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: macos-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v7
      with: {persist-credentials: false}
    - uses: actions/setup-go@v6
      with: {go-version: "1.27"}
    - name: Build and test without the tools of Homebrew
      run: |
        PATH="$(go env GOROOT)/bin:/usr/bin:/bin:/usr/sbin:/sbin"
        make build
        make test
