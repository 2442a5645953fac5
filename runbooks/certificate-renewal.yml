# yaml-language-server: $schema=../docs/schema/runbook.json
# Your own program installs new certificates. Each member then reads them when it restarts.
format: 1
runbook: certificate-renewal
window:
  time_zone: Europe/Berlin
  start: 2026-12-06T02:00
  recurrence: FREQ=MONTHLY;BYDAY=1SU
  length: 2h
notify:
  command: [logger, -t, zkprov]
steps:
  - name: healthy before
    check: {}
  - name: lay new certificates
    probe:
      command: [/usr/local/sbin/renew-zookeeper-certificates]
      timeout: 10m
  - name: read them
    restart: {reason: new certificates}
  - name: healthy after
    check: {}
