# The hooks run the tools in the development environment, so their versions match CI.
# Set up: make lint && pre-commit install
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/ruff check --fix --force-exclude
        language: system
        types_or: [python, pyi]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --force-exclude
        language: system
        types_or: [python, pyi]
      - id: import-linter
        name: import-linter
        entry: .venv/bin/lint-imports --no-cache
        language: system
        files: (\.py|^\.importlinter)$
        pass_filenames: false
      - id: sync-client
        name: regenerate client/sync
        entry: .venv/bin/python client/regenerate.py
        language: system
        files: ^client/(aio|sync)/
        pass_filenames: false
