dag: nightly
description: Exports the orders of a day
schedule: {cron: "0 2 * * *", zone: UTC, end: 2026-04-01}  # no run begins by itself during a test
parameters: {server: up}
tasks:
  extract:
    shell: echo "extracting $WEIR_RUN_DAY"
  validate:
    shell: echo valid
    after: extract
  upload:
    shell: case $WEIR_PARAMETERS in *down*) echo "the partner's server refused the file"; exit 3; esac
    after: extract
  notify:
    shell: echo sent
    after: [validate, upload]
