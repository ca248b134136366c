name: retail
profile: retail
models:
  retail:
    +materialized: materialized_view
    +schema: gold
