name: soak

on:
  schedule:
    - cron: "17 1,13 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: soak

jobs:
  soak:
    runs-on: ubuntu-24.04
    # The whole soak is longer than the limit of a job. Each run begins suites for two hours, the oldest results first, and the last suite may take three more.
    timeout-minutes: 350
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # Some lanes build earlier releases.
          fetch-depth: 0
      - uses: ./.github/actions/lane-tools
      # Newly committed results replace those of earlier runs.
      - id: earlier
        uses: actions/cache/restore@v4
        with:
          path: xtask/soak.json
          key: soak-${{ hashFiles('xtask/soak.json') }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-${{ hashFiles('xtask/soak.json') }}-
      - name: Fetch ksqlDB's cases, whose licence keeps them out of this repository
        continue-on-error: true
        run: |
          git init -q /tmp/ksql
          git -C /tmp/ksql pull -q --depth 1 https://github.com/confluentinc/ksql 354e3d1c2d217dc846460ea757f62278586ec61a
          echo KSQLDB_CASES=/tmp/ksql/ksqldb-functional-tests/src/test/resources/query-validation-tests >> "$GITHUB_ENV"
      - run: cargo xtask soak --hours 2
      - if: always()
        run: cat docs/internals/results.md >> "$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/cache/save@v4
        with:
          path: xtask/soak.json
          key: ${{ steps.earlier.outputs.cache-primary-key }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: |
            xtask/soak.json
            docs/internals/results.md
            target/soak
