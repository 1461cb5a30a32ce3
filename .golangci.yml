# An explicit list: a new linter is a decision, not a side effect of an upgrade.
version: "2"
run:
  timeout: 15m
  build-tags: [system, firmware]
linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - misspell
    - modernize
    - nolintlint
    - sloglint
    - staticcheck
    - unused
  settings:
    misspell:
      ignore-rules: [mosquitto]
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      no-mixed-args: true
      no-global: all
      static-msg: true
      key-naming-case: snake
  exclusions:
    presets:
      # Close, Flush, Fprint and the like, where nothing can be done about the error.
      - std-error-handling
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
