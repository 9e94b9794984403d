name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: deploy/release/check "$GITHUB_REF_NAME"
        env:
          REGISTRY: ${{ vars.REGISTRY }}

  ci:
    needs: check
    uses: ./.github/workflows/ci.yml

  build:
    needs: check
    strategy:
      matrix:
        include: # An older system gives wheels that more machines can install.
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: rustup update stable
      - run: make dist
      - run: deploy/image/build "finality:$ARCH"
      - run: docker run --rm "finality:$ARCH" --version
      - run: docker save --output "dist/image-$ARCH.tar" "finality:$ARCH"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.arch }}
          path: dist
          if-no-files-found: error
          retention-days: 7

  # Only this job can write, and it runs neither the product nor its dependencies.
  publish:
    needs: [ci, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # for the release
      packages: write # for the image and the chart
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Both builds have files of the same names, so the downloads must not run at the same time.
      - uses: actions/download-artifact@v8
        with:
          name: arm64
          path: dist
      - uses: actions/download-artifact@v8
        with:
          name: amd64
          path: dist
      - run: deploy/release/publish "$GITHUB_REF_NAME" dist
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          GH_TOKEN: ${{ github.token }}
