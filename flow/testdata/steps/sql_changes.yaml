flow: sql_changes
source: {postgres: {table: users, fields: {id: long, city: string}}}
steps:
  - name: cities
    sql: {key: id, query: "SELECT city, count(*) AS n FROM input GROUP BY city"}
sink: {delta: {table: cities, key: city}}
tests:
  - given:
      - {id: 1, city: a}
      - {id: 2, city: a}
      - {id: 3, city: c}
      - {id: 1, city: b, _change_type: update_postimage}
      - {id: 3, _change_type: delete}
    expect: [{city: a, n: 1}, {city: b, n: 1}]
