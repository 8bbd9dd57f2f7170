name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: sanitizers
            command: ./test --sanitizers
          - name: threads
            command: ./test --threads
          - name: fuzzers
            command: tools/setup sanitizers && cmake --preset asan && cmake --build --preset asan --target fuzz && tools/fuzz
          - name: stress
            command: NL_STRESS_SECONDS=300 NL_STRESS_SEED=${{ github.run_number }} ./test --all -R e2e/stress
          - name: differential
            command: NL_NOMAD=$(tools/install_nomad) NL_DIFFERENTIAL_SEEDS=${{ github.run_number }} ./test --all -R e2e/differential
          - name: drill
            command: NL_DRILL_SEEDS=$(seq ${{ github.run_number }}00 ${{ github.run_number }}09) ./test --all -R e2e/drill
          - name: long
            command: tools/setup test nghttp2-client && NL_LONG=1 ./test --all
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with: { go-version: stable, cache: false }
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.name == 'differential'
      - run: tools/install_nomad
        if: matrix.name == 'differential'
      - run: tools/in_container sh -c "$COMMAND"
        env:
          COMMAND: ${{ matrix.command }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.name }}
          path: |
            build/*/results/*.xml
            build/asan/fuzz/*-*-*
