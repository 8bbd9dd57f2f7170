name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: release, runner: ubuntu-24.04, command: .ci/run }
          - { name: default, runner: ubuntu-24.04, command: ./run --once && ./test }
          - { name: arm64, runner: ubuntu-24.04-arm, command: ./run --once && ./test }
    runs-on: ${{ matrix.runner }}
    # Without a cache, the earlier releases are compiled too.
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # The linters and the upgrade tests need the released commits.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with: { go-version: stable, cache: false }
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.command == '.ci/run'
      - run: tools/install_nomad
        if: matrix.command == '.ci/run'
      - uses: actions/cache/restore@v4
        with:
          path: |
            build/cache/ccache
            build/cache/go-build
            build/releases/*/nomad-lite
          key: build-${{ matrix.name }}-${{ github.sha }}
          restore-keys: build-${{ matrix.name }}-
      - run: tools/in_container sh -c '${{ matrix.command }}'
        env:
          NL_LINT_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      # The container wrote these files as root.
      - run: sudo chown -R "$USER" build
        if: always()
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: |
            build/cache/ccache
            build/cache/go-build
            build/releases/*/nomad-lite
          key: build-${{ matrix.name }}-${{ github.sha }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: results-${{ matrix.name }}
          path: build/*/results*
