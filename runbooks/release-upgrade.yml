# yaml-language-server: $schema=../docs/schema/runbook.json
# Upgrades over several nights. If a window closes before the upgrade is done, it continues in the next window.
# The inventory names the archive and its checksum (zkprov_releases).
format: 1
runbook: release-upgrade
parameters:
  to: 3.9.7
  soak: 10m
window:
  time_zone: Europe/Berlin
  start: 2026-12-01T23:30
  recurrence: FREQ=WEEKLY;BYDAY=TU,TH
  length: 2h
steps:
  - name: healthy before
    check: {}
  - name: plan the way
    plan:
      kind: upgrade
      to: "{{ to }}"
      soak: "{{ soak }}"
      reason: release upgrade
  - name: go ahead
    approve:
      message: "upgrade to {{ to }}?"
      within: 14d
    when: {step: plan the way, outcome: done}
  - name: upgrade
    apply: {plan: plan the way}
  - name: healthy after
    check: {}
  - name: backup
    backup: {}
    when: {step: upgrade, outcome: done}
