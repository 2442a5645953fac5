# GitLab: make the ensemble match the inventory. See docs/change/plans-and-ci.md.
# It needs GitLab 18.1 or later, and the project's package registry.
# It also needs a runner with the tag `zookeeper`, and with bash, git, ssh, pipx and curl.
# pipx needs Python 3.11 or later. On RHEL 9, Amazon Linux 2023 and Ubuntu 22.04, add `--python python3.11` to `pipx install`.
#
# 1. Copy this file to .gitlab-ci.yml, and set ZKPROV_ENSEMBLE to your ensemble's group.
# 2. In the line with `pipx install`, write the address of your copy of zkprov. Replace VERSION with a commit,
#    so that all jobs use the same version. `git ls-remote ADDRESS` lists them.
# 3. Add these CI/CD variables as protected ones, which a fork never gets:
#      masked:        ZKPROV_SUPER_PASSWORD, COMMENT_TOKEN
#      of type File:  ANSIBLE_PRIVATE_KEY_FILE, ANSIBLE_VAULT_PASSWORD_FILE
#    COMMENT_TOKEN is a project access token with the scope `api`. The SSH key must end with a line break.
#    Add ZKPROV_FORMER_SUPER_PASSWORD, protected and masked, only while you rotate that password.
# 4. Protect the runner, and the branches `zookeeper/*`. Open merge requests from such branches, as a user who may merge
#    into main. Other merge requests get neither the runner nor the secrets.
# 5. Turn on "Allow merge request pipelines to access protected variables and runners".
# 6. Protect the environment `zookeeper`. Every user who may deploy to it can approve a plan.
# 7. Add a package protection rule for the generic package `zookeeper-plan`, so that only Maintainers may push it.
#    Otherwise every Developer can replace a saved plan between the review and the merge.
# 8. Add a nightly pipeline schedule for main.
#
# The pipeline waits for `apply` even if the ensemble is in sync. That job then does nothing.
# To read the journal in a job's artifact, run `zkprov --journal journal.db history`.
variables:
  ZKPROV_INVENTORY: inventory/
  ZKPROV_ENSEMBLE: kafka_zk
  ZKPROV_JOURNAL: run/journal.db
  SYNC_OPTIONS: "" # for `zkprov plan sync`, such as --soak 10m
  ANSIBLE_SSH_COMMON_ARGS: -o UserKnownHostsFile=$CI_PROJECT_DIR/known_hosts
  PIPX_HOME: $CI_PROJECT_DIR/.pipx
  PIPX_BIN_DIR: $CI_PROJECT_DIR/.pipx/bin
  API: $CI_API_V4_URL/projects/$CI_PROJECT_ID

default:
  tags: [zookeeper]
  before_script:
    - pipx install 'zkprov @ git+https://git.example.com/zkprov.git@VERSION'
    - chmod 600 "${ANSIBLE_PRIVATE_KEY_FILE:?is missing. Is this branch protected?}"
    - &find-zkprov |
      export PATH="$PIPX_BIN_DIR:$PATH"
      # The Docker and Kubernetes executors let all users write to the checkout. There, these files count only if they are named.
      if [ -e zkprov.toml ]; then export ZKPROV_CONFIG="${ZKPROV_CONFIG:-$PWD/zkprov.toml}"; fi
      if [ -e ansible.cfg ]; then export ANSIBLE_CONFIG="${ANSIBLE_CONFIG:-$PWD/ansible.cfg}"; fi
    # The package registry keeps a plan until the merge, under a name made from the content of the inventory.
    - STORED_PLAN=$API/packages/generic/zookeeper-plan/$(git rev-parse HEAD:inventory)/plan.json

comment:
  rules:
    - if: $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID && $CI_MERGE_REQUEST_TARGET_BRANCH_NAME == $CI_DEFAULT_BRANCH
      changes: [inventory/**/*]
  script:
    - touch plan.json # it remains empty if there is no plan
    - zkprov plan sync $SYNC_OPTIONS --out plan.json --output markdown >plan.md
    - 'curl -fsS --header "JOB-TOKEN: $CI_JOB_TOKEN" --upload-file plan.json "$STORED_PLAN"'
  after_script:
    - test -s plan.md
    - 'curl -fsS --header "PRIVATE-TOKEN: $COMMENT_TOKEN" --data-urlencode body@plan.md "$API/merge_requests/$CI_MERGE_REQUEST_IID/notes"'

.on-main:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_PIPELINE_SOURCE == "push"
      changes: [inventory/**/*]
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_PIPELINE_SOURCE == "web"

# After a merge, this job shows the plan of the merge request. If there is none, and after "New pipeline", it makes one.
plan:
  extends: .on-main
  script:
    - |
      if [ "$CI_PIPELINE_SOURCE" = push ] &&
        curl -fsSL --header "JOB-TOKEN: $CI_JOB_TOKEN" --output plan.json "$STORED_PLAN" && [ -s plan.json ]; then
        zkprov show plan.json
      else
        rm -f plan.json
        zkprov plan sync $SYNC_OPTIONS --out plan.json
      fi
  artifacts:
    paths: [plan.json]

.change:
  extends: .on-main
  stage: deploy
  when: manual
  environment: zookeeper
  timeout: 6 hours
  after_script:
    - *find-zkprov # this script has a new shell
    - zkprov report last --html run/report.html
  artifacts:
    when: always
    # After a kill, the newest records are in journal.db-wal. Other files in run/ may have secrets.
    paths: [run/journal.db, run/journal.db-wal, run/report.html]
    reports: {junit: junit.xml}

apply:
  extends: .change
  needs: [plan]
  allow_failure: false
  script:
    - test -e plan.json || { echo "nothing to do"; exit 0; }
    # Take the newest inventory, so that a later merge makes the plan stale.
    - git fetch --quiet origin "$CI_DEFAULT_BRANCH"
    - git checkout --quiet FETCH_HEAD
    - zkprov apply plan.json --yes --until 5h --lock-timeout 10m --junit junit.xml

# If apply was cancelled or ended with exit 7, start one of these jobs. The pipeline does not wait for them.
# For a hook that was merged after the run had stopped, start the job in a new pipeline on main.
resume:
  extends: .change
  needs: []
  allow_failure: true
  script:
    - zkprov resume --until 5h --lock-timeout 10m --junit junit.xml

resume-and-cut-off-stranded-clients:
  extends: resume
  script:
    - zkprov resume --accept stranded-clients --until 5h --lock-timeout 10m --junit junit.xml

abort:
  extends: .change
  needs: []
  allow_failure: true
  script:
    - zkprov abort --yes --lock-timeout 10m --junit junit.xml

# Fails with exit 10 if the ensemble differs from the inventory.
drift:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - zkprov plan sync $SYNC_OPTIONS --detailed-exitcode
