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
      - start/install.md
      - start/quick-start.md
      - start/safety.md
      - start/lab.md
      - start/inventory.md
      - start/with-your-role.md
      - start/adopt.md
      - start/leave.md
  - Change:
      - change/members.md
      - change/restart.md
      - change/ports.md
      - change/upgrade.md
      - change/sync.md
      - change/move.md
      - change/plans-and-ci.md
      - change/runbooks.md
      - change/hooks.md
      - change/fleet.md
      - change/large-ensembles.md
      - change/dependents.md
      - change/applications.md
  - Watch:
      - watch/status.md
      - watch/monitoring.md
  - Repair:
      - repair/troubleshooting.md
      - repair/runs.md
      - repair/dead-server.md
      - repair/incidents.md
      - repair/split.md
      - repair/quorum-loss.md
      - repair/copies.md
      - repair/backup.md
  - Platforms:
      - platforms/containers.md
      - platforms/kubernetes.md
      - platforms/static-members.md
  - Security:
      - security/trust.md
      - security/tls.md
      - security/logins.md
  - Reference:
      - Commands: commands/
      - reference/glossary.md
      - reference/variables.md
      - reference/configuration.md
      - reference/runbook-keys.md
      - reference/rules.md
      - reference/checks.md
      - reference/gates.md
      - reference/alerts.md
      - reference/scripting.md
      - reference/events.md
      - reference/files.md
      - reference/releases.md
      - reference/settings.md
      - reference/limits.md
      - reference/supported.md
      - reference/measurements.md
      - upgrading.md
  - Develop:
      - dev/design.md
      - dev/extending.md
      - dev/testing.md
      - dev/formats.md
      - dev/other-limits.md
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
  nav:
    not_found: warn
