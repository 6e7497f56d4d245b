# Runs each step of the gate on a machine of its own, for the other workflows.
name: Checks
on:
  workflow_call:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
    - uses: actions/checkout@v7
      with: {persist-credentials: false}
    - id: list
      run: echo "steps=$(.ci/run --list | jq -Rcn '[inputs]')" >>"$GITHUB_OUTPUT"
  check:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/make.yaml
    with:
      target: ci
      step: ${{ matrix.step }}
