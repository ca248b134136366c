sources:
  - name: bronze
    config:
      loaded_at_field: seen
      freshness: {error_after: {count: 1, period: day}}
    tables:
      - name: visits
        columns:
          - name: page
            data_tests: [not_null]
