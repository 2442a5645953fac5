# yaml-language-server: $schema=../docs/schema/runbook.json
# Makes the ensemble match its inventory, at night. It asks for approval only if something differs.
# If a window closes before the sync is done, it continues in the next window.
format: 1
runbook: approved-sync
window:
  time_zone: Europe/Berlin
  start: 2026-12-01T01:00
  recurrence: FREQ=WEEKLY;BYDAY=TU,WE,TH
  length: 3h
steps:
  - name: look for differences
    plan: {kind: sync}
  - name: go ahead
    approve: {within: 7d}
    when: {step: look for differences, outcome: done}
  - name: sync
    sync: {}
    when: {step: go ahead, outcome: done}
  - name: healthy after
    check: {}
