name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  arm64:
    needs: test
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: tools/in_container sh -c 'tools/release -o build/out && tests/package/check_release.py build/out empty bookworm trixie'
      # The next job signs these files with the real key.
      - uses: actions/upload-artifact@v4
        with:
          name: arm64
          path: build/out/nomad-lite*
  release:
    needs: arm64
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: arm64
          path: build/out
      - name: Build and sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          mkdir -p build
          trap 'rm -f build/signing.key' EXIT
          (umask 077 && printf '%s\n' "${RELEASE_KEY:?set the repository secret RELEASE_KEY to the SSH signing key}" >build/signing.key)
          tools/in_container tools/release --key build/signing.key -o build/out
      # Each command gets a new container, so the tools that unpack the packages are installed again.
      - run: tools/in_container sh -c 'tools/setup release && tests/package/check_release.py build/out empty bookworm trixie'
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md build/out/*
        env:
          GH_TOKEN: ${{ github.token }}
