models:
  - name: sales
    columns:
      - {name: product_id, data_tests: [not_null]}
