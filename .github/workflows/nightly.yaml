# The soak at full length, govulncheck, and the rehearsal of a release.
name: Nightly
on:
  schedule:
  - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  parts:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
    - uses: actions/checkout@v7
      with: {persist-credentials: false}
    - id: list
      run: echo "names=$(NIGHTLY=1 .ci/soak --list | jq -Rnc '[inputs | split(" ")[0]] | unique')" >>"$GITHUB_OUTPUT"
  nightly:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    uses: ./.github/workflows/make.yaml
    with:
      target: nightly
      step: ${{ matrix.part }}
      timeout-minutes: 360  # a third of the floods takes two hours, fuzzing 80 minutes, and the seeds 150 minutes of CPU
