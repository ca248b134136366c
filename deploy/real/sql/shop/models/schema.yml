models:
  - name: merged
    columns:
      - name: id
        data_tests: [unique, not_null]
      - name: customer
        data_tests:
          - relationships:
              arguments: {to: ref('customers'), field: id}
              config: {store_failures: true}
  - name: revenue
    description: What each customer has paid
    config:
      persist_docs: {relation: true, columns: true}
    columns:
      - name: total
        description: The customer's total
unit_tests:
  - name: free_orders_are_left_out
    model: orders
    given:
      - input: ref('raw_orders')
        rows: [{id: 1, price: 0}, {id: 2, price: 3}]
    expect:
      rows: [{id: 2}]
