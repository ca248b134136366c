flow: changes-route
source: {postgres: {tables: [orders, users], fields: {id: long, amount: "long?"}}}
steps:
  - select: {id: id, amount: amount, source: cast(_table as string)}
  - route: {users: source = 'users', small: source = 'orders' and amount < 10, large: otherwise}
sinks:
  users: {redis: {url: "redis://127.0.0.1:1", key: "user:{id}"}}
  small: {kafka: {topic: small, key: id}}
  large: {delta: {table: large, key: id}}
tests:
  - name: an update leaves the sink that had the row
    given: [{_change_type: update_postimage, _table: orders, id: 1, amount: 50}]
    expect: {users: [], small: [{_change_type: delete, id: 1}], large: [{id: 1, amount: 50, source: orders}]}
  - name: a delete reaches each sink that can have rows of its table
    given: [{_change_type: delete, _table: orders, id: 1}, {_change_type: delete, _table: users, id: 2}]
    expect:
      users: [{_change_type: delete, id: 2}]
      small: [{_change_type: delete, id: 1}]
      large: [{_change_type: delete, id: 1}]
