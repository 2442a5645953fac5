site_name: zkprov
site_description: Rolling restarts, rolling upgrades and changes of members for Apache ZooKeeper, without a split-brain.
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
      - start/requirements.md
      - start/quick-start.md
      - start/safety.md
      - start/inventory.md
      - start/adopt.md
  - Change:
      - change/restart.md
      - change/upgrade.md
      - change/members.md
      - change/move.md
      - change/dependents.md
      - change/sync.md
      - change/plans-and-ci.md
      - change/runbooks.md
      - change/hooks.md
      - change/large-ensembles.md
  - Watch:
      - watch/status.md
      - watch/monitoring.md
  - Repair:
      - repair/troubleshooting.md
      - repair/runs.md
      - repair/dead-server.md
      - repair/split.md
      - repair/quorum-loss.md
      - repair/backup.md
  - Platforms:
      - platforms/containers.md
      - platforms/kubernetes.md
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
      - reference/scripting.md
      - reference/events.md
      - reference/files.md
      - reference/releases.md
      - reference/settings.md
      - reference/limits.md
      - reference/measurements.md
      - upgrading.md
  - Develop:
      - dev/design.md
      - dev/extending.md
      - dev/testing.md
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
  nav:
    not_found: warn
