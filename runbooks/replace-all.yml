# yaml-language-server: $schema=../docs/schema/runbook.json
# Replaces three members, one at a time. Before each further replacement, it waits for the newcomer period to end (R2).
format: 1
runbook: replace-all
parameters:
  reason: new machines
window:
  time_zone: UTC
  start: 2026-12-07T22:00
  recurrence: FREQ=DAILY
  length: 4h
steps:
  - name: healthy before
    check: {}
  - name: first
    replace: {old: zk1, new: zk4, reason: "{{ reason }}"}
  - name: until zk4 is seasoned
    wait: {for: 16m}
  - name: second
    replace: {old: zk2, new: zk5, reason: "{{ reason }}"}
  - name: until zk5 is seasoned
    wait: {for: 16m}
  - name: third
    replace: {old: zk3, new: zk6, reason: "{{ reason }}"}
  - name: healthy after
    check: {}
