# The checks of `make lint`, from the environment that `make setup` makes: nothing else is downloaded.
repos:
  - repo: local
    hooks:
      - id: ruff
        name: ruff
        entry: .venv/bin/ruff check --force-exclude
        language: system
        types_or: [python, pyi]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --check --force-exclude
        language: system
        types_or: [python, pyi]
      - id: mypy
        name: mypy --strict
        entry: .venv/bin/mypy --strict zkprov tools playbooks
        language: system
        files: ^((zkprov|manual|playbooks)/.*\.py|pyproject\.toml)$
        pass_filenames: false
      - id: import-linter
        name: the arrows of the house
        entry: .venv/bin/lint-imports
        language: system
        files: ^((zkprov|manual)/.*\.py|\.importlinter)$
        pass_filenames: false
