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
          # One job would not end within the time limit.
          - name: long
            command: tools/long_tests --except e2e/drill --except 'pairs/*' --except 'sim/*' --except 'machine/*'
          - name: drill
            command: tools/long_tests e2e/drill 'sim/*'
          - name: pairs
            command: tools/long_tests 'pairs/*'
          - name: machines
            command: tools/long_tests 'machine/*'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with: { go-version: stable, cache: false }
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.name == 'long'
      - run: tools/install_nomad
        if: matrix.name == 'long'
      - name: Fetch Terraform and Jaeger
        if: matrix.name == 'long'
        run: |
          mkdir -p build/long/bin
          micromamba create --yes --quiet --prefix "$PWD/build/terraform" --override-channels --channel conda-forge terraform
          ln -s "$PWD/build/terraform/bin/terraform" build/long/bin/
          gh release download --repo jaegertracing/jaeger --pattern 'jaeger-2.*-linux-amd64.tar.gz' --output - |
            tar -xz -C build/long/bin --strip-components 1 --wildcards '*/jaeger'
        env:
          GH_TOKEN: ${{ github.token }}
      - run: tools/in_container sh -c "$COMMAND"
        env:
          COMMAND: ${{ matrix.command }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.name }}
          path: |
            build/*/results/*.xml
            build/long/*/*.log
            build/asan/fuzz/*-*-*
