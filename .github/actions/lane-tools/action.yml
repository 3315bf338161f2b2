name: lane-tools
description: Installs what the lanes and the linters need into the container rust:1.100-bookworm.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v5
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v2
    - name: Install Java, Maven, Python and the linters
      shell: bash
      run: |
        apt-get update -q
        apt-get install -qy maven openjdk-17-jdk-headless
        micromamba create -qy -p /opt/python -c conda-forge python=3.11 pip
        echo /opt/python/bin >> "$GITHUB_PATH"
        rustup component add clippy rustfmt llvm-tools
        git config --global --add safe.directory "$PWD"
