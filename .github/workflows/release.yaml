# Checks, builds and publishes the release of a tag. Only the last job has write access.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/checks.yaml
  build:
    uses: ./.github/workflows/make.yaml
    with:
      target: release
  publish:
    needs: [ci, build]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
    - uses: actions/checkout@v7
      with: {persist-credentials: false}
    - uses: actions/setup-go@v6
      with: {go-version: "1.27", cache: false}
    - uses: actions/download-artifact@v8
      with: {name: release, path: bin/release}
    - uses: docker/login-action@v4
      with:
        registry: ghcr.io
        username: ${{ github.actor }}
        password: ${{ github.token }}
    - run: make publish VERSION="$GITHUB_REF_NAME" REPOSITORY="$GITHUB_REPOSITORY"
      env:
        GH_TOKEN: ${{ github.token }}
