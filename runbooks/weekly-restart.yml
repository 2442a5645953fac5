# yaml-language-server: $schema=../docs/schema/runbook.json
# Restarts each member every Saturday night, one at a time, the leader last.
format: 1
runbook: weekly-restart
parameters:
  settle: 30s
window:
  time_zone: Europe/Berlin
  start: 2026-12-05T01:00
  recurrence: FREQ=WEEKLY;BYDAY=SA
  length: 3h
freeze:
  - {from: 2026-12-19, to: 2027-01-03, reason: nothing is touched over the holidays}
steps:
  - name: healthy before
    check: {}
  - restart:
      settle: "{{ settle }}"
      reason: weekly rolling restart
  - name: healthy after
    check: {}
