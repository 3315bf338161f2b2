name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag names the workspace's version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml

  gate:
    needs: version
    uses: ./.github/workflows/gate.yml

  linux:
    needs: version
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The program is built twice: with counters, and by their profile.
    timeout-minutes: 330
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/java
      - name: Install the tools for packages and images
        run: |
          apt-get update -q
          apt-get install -qy rpm python3 python3-venv bash-static busybox-static ca-certificates tzdata
          git config --global --add safe.directory "$PWD"
      - run: rustup component add llvm-tools
      - run: cargo xtask package --release
      - name: Try the programs of the archive, the deb and the wheel
        run: |
          mkdir /tmp/archive
          tar -xf target/package/ottla-*-linux-*.tar.gz -C /tmp/archive
          .github/try-program /tmp/archive/ottla-*/bin/ottla
          apt-get install -qy ./target/package/ottla_*.deb
          .github/try-program /usr/bin/ottla
          python3 -m venv /tmp/wheel
          /tmp/wheel/bin/pip install --no-index target/package/ottla-*.whl
          .github/try-program /tmp/wheel/bin/ottla
      - run: cargo xtask image --release
      - run: cargo xtask image --java --release
      - name: Leave the files of all platforms to the job for x86-64
        if: runner.arch == 'ARM64'
        run: rm target/package/licences.txt target/package/ottla-*-npm.tgz
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: |
            target/package/ottla*
            target/package/licences.txt
          if-no-files-found: error

  macos:
    needs: linux
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, macos-15-intel]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The licences of the libraries are collected with the packages for Linux.
      - uses: actions/download-artifact@v5
        with:
          name: ubuntu-24.04
          path: linux
      - run: rustup default 1.100
      - run: cargo build --locked --profile shipped --features mongodb
        env:
          # The wheel's tag names this version.
          MACOSX_DEPLOYMENT_TARGET: "11.0"
          CARGO_PROFILE_SHIPPED_STRIP: symbols
      - name: Make the archive
        run: |
          name="ottla-${GITHUB_REF_NAME#v}-macos-$(uname -m)"
          mkdir "$name"
          cp target/shipped/ottla LICENSE linux/licences.txt "$name"
          .github/try-program "$name/ottla"
          tar -czf "$name.tar.gz" "$name"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: ottla-*.tar.gz
          if-no-files-found: error

  macos-test-packages:
    needs: macos
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          pattern: macos-*
          merge-multiple: true
          path: macos
      - run: rustup default 1.100
      - name: Pack each program as a wheel and an npm package
        run: |
          for archive in macos/*.tar.gz; do
            tar -xf "$archive" -C macos
            cargo xtask test-packages --binary "${archive%.tar.gz}/ottla"
          done
      - uses: actions/upload-artifact@v4
        with:
          name: test-packages-macos
          path: |
            target/package/*.whl
            target/package/*darwin*.tgz
          if-no-files-found: error

  # The draft does not wait for macOS, so a failure there does not hold Linux back.
  draft:
    needs: [gate, linux]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          pattern: ubuntu-*
          merge-multiple: true
      - run: sha256sum ottla* licences.txt > SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --prerelease="$IS_PRE_RELEASE" --notes "See CHANGELOG.md." ./*
        env:
          IS_PRE_RELEASE: ${{ contains(github.ref_name, '-') }}
          GH_TOKEN: ${{ github.token }}

  add-macos:
    needs: [draft, macos-test-packages]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - run: sha256sum ottla* licences.txt > SHA256SUMS
      - run: gh release upload "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --clobber ottla*macos* ottla*darwin* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
