# GitLab: plan a change, wait for approval, apply it. Copy it to .gitlab-ci.yml.
# Set CHANGE when you start the pipeline. Protect the environment: users who may start its manual jobs can approve.
stages: [plan, apply, resume]

workflow:
  rules:
    - if: $CHANGE

variables:
  ZKPROV_INVENTORY: inventory/
  ZKPROV_ENSEMBLE: kafka_zk
  LIMIT: 50m

default:
  tags: [zookeeper]
  before_script:
    - pipx install --force 'zkprov @ git+https://git.example.com/zkprov.git@v1.0.1'

plan:
  stage: plan
  timeout: 10 minutes
  script:
    - |
      code=0
      zkprov plan $CHANGE --out plan.json --detailed-exitcode --junit plan.xml || code=$?
      test $code -eq 0 -o $code -eq 10 || exit $code
  artifacts:
    when: always
    paths: [plan.json]
    reports:
      junit: plan.xml

apply:
  stage: apply
  needs: [plan]
  when: manual
  # by default, a manual job may fail, and the pipeline would pass
  allow_failure: false
  environment: zookeeper
  # one change at a time
  resource_group: zookeeper
  timeout: 1 hour
  script:
    - test -e plan.json || { echo "nothing to do"; exit 0; }
    - >-
      timeout --preserve-status --kill-after=30s "$LIMIT"
      zkprov apply plan.json --yes --lock-timeout 10m --junit apply.xml
  artifacts:
    when: always
    reports:
      junit: apply.xml

resume:
  stage: resume
  # a job that needs a failed apply would be skipped
  needs: []
  # after exit 7 of apply: an operator checks the state, starts this job, and then retries apply
  when: manual
  # otherwise every pipeline would wait for this job; apply decides whether it passes
  allow_failure: true
  environment: zookeeper
  resource_group: zookeeper
  timeout: 1 hour
  script:
    - >-
      timeout --preserve-status --kill-after=30s "$LIMIT"
      zkprov resume --lock-timeout 10m --junit resume.xml
  artifacts:
    when: always
    reports:
      junit: resume.xml

# instead of resume: ends the unfinished run, and undoes what is safe to undo
abort:
  stage: resume
  needs: []
  when: manual
  allow_failure: true
  environment: zookeeper
  resource_group: zookeeper
  timeout: 1 hour
  script:
    - >-
      timeout --preserve-status --kill-after=30s "$LIMIT"
      zkprov abort --yes --lock-timeout 10m --junit abort.xml
  artifacts:
    when: always
    reports:
      junit: abort.xml
