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
    - uses: ./.github/actions/java
    - name: Install Python, GCC and the linters
      shell: bash
      run: |
        micromamba create -qy -p /opt/python -c conda-forge "python=$(cat .python-version)" pip
        echo /opt/python/bin >> "$GITHUB_PATH"
        # The compiler must use Debian's headers and libraries instead of its own.
        micromamba create -qy -p /opt/gcc -c conda-forge gcc_impl_linux-64=16
        printf '#!/bin/sh\nexec /opt/gcc/bin/x86_64-conda-linux-gnu-gcc --sysroot=/ -B/usr/lib/x86_64-linux-gnu -I/usr/include/x86_64-linux-gnu "$@"\n' > /usr/local/bin/cc
        chmod +x /usr/local/bin/cc
        rustup component add clippy rustfmt llvm-tools
        git config --global --add safe.directory "$PWD"
