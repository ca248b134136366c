retail:
  target: test
  outputs:
    test: {type: weir, host: 127.0.0.1, port: "{{ env_var('WEIR_SQL_PORT') | int }}", schema: gold}
