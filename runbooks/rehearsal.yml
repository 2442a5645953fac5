# yaml-language-server: $schema=../docs/schema/runbook.json
# Rehearses os-patching.yml in a lab. The servers run on your own machine, so this runbook only restarts them.
# Each window opens when the one before it closes, so you can run it at any time.
format: 1
runbook: rehearsal
window:
  time_zone: UTC
  start: 2026-01-05T00:00
  recurrence: FREQ=WEEKLY
  length: 7d
steps:
  - {name: healthy before, check: {}}
  - {name: backup, backup: {}}
  - {name: patch, restart: {reason: monthly patches}}
  - {name: healthy after, check: {}}
