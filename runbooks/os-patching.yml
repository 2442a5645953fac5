# yaml-language-server: $schema=../docs/schema/runbook.json
# Patches and reboots each host, one at a time, the leader last. The hook patching/before-reboot.yml installs the patches: copy its
# folder too, and write its path into `playbooks`, from the folder where you start zkprov (docs/change/restart.md).
format: 1
runbook: os-patching
window:
  time_zone: Europe/Berlin
  start: 2026-12-12T00:30
  recurrence: FREQ=MONTHLY;BYDAY=2SA
  length: 4h
steps:
  - name: healthy before
    check: {}
  - name: backup
    backup: {}
    on_failure: continue
  - name: patch and reboot
    takes: 1h
    restart:
      reboot: true
      playbooks: runbooks/patching
      reason: monthly patches
  - name: healthy after
    check: {}
