# Set-up, lint and a sample of the tests: .ci/run. all-tests.yml runs whole suites once a week.
name: ci
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests install Debian's packages as root. tests/hosts also starts machines with systemd-nspawn, each with
    # a network namespace and a control group. Keep this job on GitHub's own runners, which are discarded after it.
    container:
      image: debian:12
      options: --privileged --cgroupns=host --init
    steps:
      # Without git, the checkout would be an archive, and tests could not list the committed files.
      - name: install what .ci/run needs
        run: |
          apt-get update -q
          apt-get install -qy --no-install-recommends bzip2 ca-certificates curl git jq make procps python3 python3-venv sudo
        env:
          DEBIAN_FRONTEND: noninteractive
      # It brings the newest Python.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # git refuses a checkout that belongs to another user.
      - run: chown -R root:root .
      - run: .ci/run
