# The soak at full length, govulncheck, and the rehearsal of a release.
name: Nightly
on:
  schedule:
  - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
    uses: ./.github/workflows/make.yaml
    with:
      target: nightly
      timeout-minutes: 300
