# GitHub Actions: plan a change, wait for approval, apply it. Copy it to .github/workflows/zookeeper.yml.
# The reviewers of the environment `zookeeper` give the approval.
name: zookeeper
run-name: ${{ inputs.change }}
on:
  workflow_dispatch:
    inputs:
      change:
        description: "What follows zkprov plan: upgrade --to 3.9.5, add-node zk4, … For an unfinished run: resume or abort"
        required: true

# one change at a time; a running change is never cancelled for a newer one
concurrency:
  group: zookeeper
  cancel-in-progress: false

permissions:
  contents: read

env:
  ZKPROV_INVENTORY: inventory/
  ZKPROV_ENSEMBLE: kafka_zk
  # zkprov is asked to stop after this time; keep it below timeout-minutes
  LIMIT: 50m

jobs:
  plan:
    if: ${{ !startsWith(inputs.change, 'resume') && !startsWith(inputs.change, 'abort') }}
    runs-on: [self-hosted, zookeeper]
    timeout-minutes: 10
    outputs:
      pending: ${{ steps.plan.outputs.pending }}
    steps:
      - uses: actions/checkout@v4
      - name: install
        run: pipx install --force 'zkprov @ git+https://git.example.com/zkprov.git@v1.0.1'
      - name: plan
        id: plan
        env:
          CHANGE: ${{ inputs.change }}
        run: |
          code=0
          zkprov plan $CHANGE --out plan.json --detailed-exitcode --junit plan.xml || code=$?
          case $code in
            0) echo "pending=false" >>"$GITHUB_OUTPUT" ;;
            10) echo "pending=true" >>"$GITHUB_OUTPUT" ;;
            *) exit $code ;;
          esac
      - uses: actions/upload-artifact@v4
        if: steps.plan.outputs.pending == 'true'
        with:
          name: plan
          path: plan.json

  apply:
    needs: plan
    if: needs.plan.outputs.pending == 'true'
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    timeout-minutes: 60
    outputs:
      code: ${{ steps.apply.outputs.code }}
    steps:
      - uses: actions/checkout@v4
      - name: install
        run: pipx install --force 'zkprov @ git+https://git.example.com/zkprov.git@v1.0.1'
      - uses: actions/download-artifact@v4
        with:
          name: plan
      - name: apply
        id: apply
        run: |
          timeout --preserve-status --kill-after=30s "$LIMIT" \
            zkprov apply plan.json --yes --lock-timeout 10m --junit apply.xml &
          pid=$!
          # if the job is cancelled, only this shell gets the signal
          trap 'kill -TERM $pid || true' INT TERM
          code=0
          wait $pid || code=$?
          if [ $code -gt 128 ]; then
            # the signal ended the wait, but zkprov is still stopping
            code=0
            wait $pid || code=$?
          fi
          echo "code=$code" >>"$GITHUB_OUTPUT"
          exit $code
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: apply-junit
          path: apply.xml

  resume:
    needs: apply
    # an operator checks the state first: the environment asks for approval again
    if: ${{ !cancelled() && needs.apply.outputs.code == '7' }}
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: install
        run: pipx install --force 'zkprov @ git+https://git.example.com/zkprov.git@v1.0.1'
      - name: resume
        run: |
          exec timeout --preserve-status --kill-after=30s "$LIMIT" \
            zkprov resume --lock-timeout 10m --junit resume.xml
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: resume-junit
          path: resume.xml

  # for a run that an earlier workflow run left unfinished, for example because it was cancelled
  unfinished:
    if: startsWith(inputs.change, 'resume') || startsWith(inputs.change, 'abort')
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: install
        run: pipx install --force 'zkprov @ git+https://git.example.com/zkprov.git@v1.0.1'
      - name: resume or abort
        env:
          CHANGE: ${{ inputs.change }}
        run: |
          exec timeout --preserve-status --kill-after=30s "$LIMIT" \
            zkprov $CHANGE --yes --lock-timeout 10m --junit unfinished.xml
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: unfinished-junit
          path: unfinished.xml
