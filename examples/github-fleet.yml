# GitHub Actions: upgrade many ensembles, one job for each: the canary first, then four at a time, none after a failure.
# A failure also interrupts the jobs that are running.
# It needs github-action.yml. Afterwards, set `zkprov_release` in the inventory.
name: zookeeper-fleet
on:
  workflow_dispatch:
    inputs:
      release: {description: "e.g. 3.9.7", required: true}
      canary: {description: "the group that goes first", required: true}

concurrency: {group: zookeeper-fleet, cancel-in-progress: false}
permissions: {contents: read}
env:
  ZKPROV_INVENTORY: inventory/
  RELEASE: ${{ inputs.release }}
  CANARY: ${{ inputs.canary }}
  ZKPROV_SUPER_PASSWORD: ${{ secrets.ZKPROV_SUPER_PASSWORD }}
  VAULT_PASSWORD: ${{ secrets.VAULT_PASSWORD }}
  SSH_KEY: ${{ secrets.SSH_KEY }}

jobs:
  canary:
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    outputs:
      others: ${{ steps.others.outputs.groups }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      # with exec, zkprov gets the signal if the job is cancelled
      - run: exec zkprov upgrade --to "$RELEASE" -E "$CANARY" --yes
      - id: others
        run: |
          zkprov status --limit "all:!$CANARY" --output json >fleet.json
          groups=$(jq -c '[.ensembles[].ensemble]' fleet.json)
          echo "groups=$groups" >>"$GITHUB_OUTPUT"

  others:
    needs: canary
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    timeout-minutes: 120
    strategy:
      fail-fast: true
      max-parallel: 4
      matrix:
        ensemble: ${{ fromJSON(needs.canary.outputs.others) }}
    env:
      ZKPROV_ENSEMBLE: ${{ matrix.ensemble }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      - run: exec timeout --signal=TERM 110m zkprov upgrade --to "$RELEASE" --yes --lock-timeout 5m --junit upgrade.xml
