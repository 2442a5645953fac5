# yaml-language-server: $schema=../docs/schema/runbook.json
# Makes a backup each night, tests that it loads, and copies it to this machine. zkprov never deletes these copies.
format: 1
runbook: nightly-backup
parameters:
  folder: /srv/zk-backups
window:
  time_zone: Europe/Berlin
  start: 2026-12-01T03:00
  recurrence: FREQ=DAILY
  length: 2h
steps:
  - backup: {}
  - backup-verify: {}
  - backup-fetch:
      folder: "{{ folder }}"
