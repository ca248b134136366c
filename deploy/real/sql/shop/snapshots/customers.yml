snapshots:
  - name: by_time
    relation: ref('customers')
    config: {unique_key: id, strategy: timestamp, updated_at: updated_at}
  - name: by_city
    relation: ref('customers')
    config: {unique_key: id, strategy: check, check_cols: [city], hard_deletes: invalidate}
