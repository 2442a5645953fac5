site_name: zkprov
site_description: Change the membership and the software of Apache ZooKeeper ensembles without ever electing a second leader.
theme:
  name: material
  language: en
  font: false # from another host: the pages stand alone
  features: [navigation.indexes, navigation.top, navigation.footer, content.code.copy, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Light}
plugins:
  - search # its index lies beside the pages
hooks: [tools/docs_generator/navigation.py]
extra:
  generator: false
extra_css: [pages.css]
markdown_extensions:
  - attr_list
  - tables
  - toc: {permalink: true}
  - pymdownx.highlight: {use_pygments: true}
  - pymdownx.superfences
nav:
  - Start:
      - index.md
      - Quick start: first.md
      - How zkprov keeps an ensemble safe: safety.md
  - Tasks:
      - Rehearse in a lab: rehearsing.md
      - Hosts and inventory: hosts.md
      - Servers in containers: containers.md
      - Kubernetes: kubernetes.md
      - Adopt an existing ensemble: adopting.md
      - Stop using zkprov: leaving.md
      - Make the ensemble match the inventory: sync.md
      - Add, remove and replace servers: members.md
      - Kafka and other dependents: dependents.md
      - Restart, patch and upgrade: restarting.md
      - Large and busy ensembles: large-ensembles.md
      - Back up and restore: backup.md
      - Review a plan: plans.md
      - Change through CI: automation.md
      - Patch in a maintenance window: runbooks.md
      - Resume, abort or pause a run: runs.md
      - Many ensembles: fleet.md
      - Look at an ensemble: watching.md
      - Monitoring and notifications: monitoring.md
      - For application developers: applications.md
  - Problems:
      - Troubleshooting: troubleshooting.md
      - Rules and refusals: rules.md
      - Incidents: incidents.md
      - Repair a split: heal.md
      - Rebuild after quorum loss: recover.md
  - Security:
      - TLS, SASL and permissions: security.md
      - Kerberos: kerberos.md
      - Renew certificates: certificates.md
  - Reference:
      - Commands: commands/
      - Configuration file: configuration.md
      - Variables of the inventory: variables.md
      - Limits of inputs: limits.md
      - ZooKeeper releases: releases.md
      - ZooKeeper's settings: settings.md
      - Exit codes, JSON, reports, formats: reference.md
      - Measurements: measurements.md
      - Design, for developers: design.md
      - How zkprov is tested: testing.md
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
  nav:
    not_found: warn
