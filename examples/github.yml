# GitHub Actions: make the ensemble match the inventory. See docs/change/plans-and-ci.md.
# It needs a runner with the label `zookeeper`, and with bash, git, ssh, pipx, gh and jq.
# pipx needs Python 3.11 or later. On RHEL 9, Amazon Linux 2023 and Ubuntu 22.04, add `--python python3.11` to `pipx install`.
# It does not run on GitHub Enterprise Server, which these versions of the artifact actions do not support.
#
# 1. Copy this file to .github/workflows/zookeeper.yml, and set ZKPROV_ENSEMBLE to your ensemble's group.
# 2. Copy github-action.yml to .github/actions/zkprov/action.yml, and set the address and the version of zkprov in it.
# 3. Add the repository secrets SSH_KEY, ZKPROV_SUPER_PASSWORD and VAULT_PASSWORD.
#    Add ZKPROV_FORMER_SUPER_PASSWORD only while you rotate that password.
# 4. Create the environment `zookeeper`, and give it required reviewers. Without them, `apply` starts without an approval.
#    In a private repository, required reviewers need GitHub Enterprise Cloud.
# 5. In the settings of Actions, leave "Run workflows from fork pull requests" off.
#
# To read the journal in a job's artifact, run `zkprov --journal journal.db history`.
name: zookeeper
on:
  # Never use pull_request_target here: it would give the secrets to a fork's inventory, which can run code.
  pull_request:
    branches: [main]
    paths: [inventory/**]
  push:
    branches: [main]
    paths: [inventory/**]
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
    inputs:
      action:
        description: Make a new plan, or finish the unfinished run
        type: choice
        options: [plan, resume, resume and cut off stranded clients, abort]
        default: plan

permissions: {contents: read}

env:
  ZKPROV_INVENTORY: inventory/
  ZKPROV_ENSEMBLE: kafka_zk
  ZKPROV_JOURNAL: run/journal.db
  SYNC_OPTIONS: "" # for `zkprov plan sync`, such as --soak 10m
  ZKPROV_SUPER_PASSWORD: ${{ secrets.ZKPROV_SUPER_PASSWORD }}
  ZKPROV_FORMER_SUPER_PASSWORD: ${{ secrets.ZKPROV_FORMER_SUPER_PASSWORD }}
  VAULT_PASSWORD: ${{ secrets.VAULT_PASSWORD }}
  SSH_KEY: ${{ secrets.SSH_KEY }}

jobs:
  plan:
    if: >-
      github.event_name != 'schedule' && (!inputs.action || inputs.action == 'plan') &&
      (github.event_name != 'pull_request' || github.event.pull_request.head.repo.full_name == github.repository)
    runs-on: [self-hosted, zookeeper]
    permissions: {contents: read, actions: read, pull-requests: write}
    outputs:
      artifact: ${{ steps.artifact.outputs.name }}
      pending: ${{ steps.pending.outputs.pending }}
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      - name: Name the plan after the content of the inventory
        id: artifact
        run: echo "name=plan-$(git rev-parse HEAD:inventory)" >>"$GITHUB_OUTPUT"
      - name: After the merge, take the plan of the pull request, but none from a fork
        if: github.event_name == 'push'
        env:
          GH_TOKEN: ${{ github.token }}
          NAME: ${{ steps.artifact.outputs.name }}
        run: |
          run=$(gh api "repos/$GITHUB_REPOSITORY/actions/artifacts?name=$NAME" --jq '.artifacts
            | map(select(.workflow_run.head_repository_id == .workflow_run.repository_id and (.expired | not)))
            | max_by(.created_at).workflow_run.id // empty')
          if [ -n "$run" ]; then gh run download "$run" --name "$NAME"; fi
          if [ -e plan.json ]; then zkprov show plan.json --output markdown >>"$GITHUB_STEP_SUMMARY"; fi
      - name: Make a plan
        if: hashFiles('plan.json') == ''
        run: |
          # shellcheck disable=SC2086
          zkprov plan sync $SYNC_OPTIONS --out plan.json --output markdown >plan.md
      - name: Comment with the plan or the refusal
        if: ${{ !cancelled() && github.event_name == 'pull_request' }}
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.number }}
        run: if [ -s plan.md ]; then gh pr comment "$NUMBER" --body-file plan.md; fi
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ steps.artifact.outputs.name }}
          path: plan.*
          overwrite: true
      - id: pending
        if: hashFiles('plan.json') != ''
        run: echo pending=true >>"$GITHUB_OUTPUT"

  # If this job was cancelled or ended with exit 7, re-run it: it then resumes the run.
  # If the run has stopped for its clients, move them first, because a resume confirms that.
  apply:
    needs: plan
    if: github.ref == 'refs/heads/main' && needs.plan.outputs.pending == 'true'
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      - uses: actions/download-artifact@v7
        with:
          name: ${{ needs.plan.outputs.artifact }}
      # With exec, zkprov gets the signal if the job is cancelled. GitHub cancels a job after 6 hours.
      - name: Resume
        if: github.run_attempt != '1'
        run: exec zkprov resume "$(jq -r .plan.id plan.json)" --until 5h --lock-timeout 10m
      - name: Take the newest inventory, so that a later merge makes the plan stale
        uses: actions/checkout@v5
        with: {ref: main, clean: false, persist-credentials: false}
      - name: Apply
        run: exec zkprov apply plan.json --yes --until 5h --lock-timeout 10m
      - if: always()
        continue-on-error: true # there is no report if no run began
        run: zkprov report last --html run/report.html
      - if: always()
        uses: actions/upload-artifact@v6
        with:
          name: run-${{ github.run_attempt }}
          path: |
            run/journal.db
            run/journal.db-wal
            run/report.html

  # This job has the newest commit of main, and so a hook that was merged after the run had stopped.
  finish:
    name: ${{ inputs.action || 'finish' }} # the approver sees it
    if: github.ref == 'refs/heads/main' && inputs.action && inputs.action != 'plan'
    runs-on: [self-hosted, zookeeper]
    environment: zookeeper
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      - if: inputs.action == 'resume'
        run: exec zkprov resume --until 5h --lock-timeout 10m
      - if: inputs.action == 'resume and cut off stranded clients'
        run: exec zkprov resume --accept stranded-clients --until 5h --lock-timeout 10m
      - if: inputs.action == 'abort'
        run: exec zkprov abort --yes --lock-timeout 10m
      - if: always()
        continue-on-error: true
        run: zkprov report last --html run/report.html
      - if: always()
        uses: actions/upload-artifact@v6
        with:
          name: run-${{ github.run_attempt }}
          path: |
            run/journal.db
            run/journal.db-wal
            run/report.html

  # Fails with exit 10 if the ensemble differs from the inventory.
  drift:
    if: github.event_name == 'schedule'
    runs-on: [self-hosted, zookeeper]
    steps:
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - uses: ./.github/actions/zkprov
      - run: |
          # shellcheck disable=SC2086
          zkprov plan sync $SYNC_OPTIONS --detailed-exitcode
