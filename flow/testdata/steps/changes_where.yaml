flow: changes-where
source: {postgres: {table: orders, fields: {id: long, amount: long, email: string}}}
steps:
  - where: 100 / amount > 1
  - set: {share: "100 / coalesce(amount, 0)", size: "cast(note as long)"}
  - drop: [note]
sinks:
  table: {delta: {table: orders, key: id}}
  by_email: {postgres: {table: orders, key: email}}
  events: {delta: {table: history, changes: events}}
tests:
  - name: a delete needs only its key, and the source's own fields are no undeclared ones
    given:
      - {_change_type: insert, _commit_version: 7, id: 1, amount: 10, email: a, note: "5"}
      - {_change_type: delete, id: 1}
    expect:
      table: [{id: 1, amount: 10, email: a, share: 10, size: 5}, {_change_type: delete, id: 1}]
      events: [{id: 1, amount: 10, email: a, share: 10, size: 5}]
  - name: an update that fails the condition is a delete, and an insert is not
    given:
      - {_change_type: update_postimage, id: 1, amount: 500, email: a, note: x}
      - {_change_type: insert, id: 2, amount: 500, email: b, note: "5"}
    expect: {table: [{_change_type: delete, id: 1}], events: []}
  - name: a delete passes a condition that has no result for it
    given: [{_change_type: delete, id: 1, amount: 0}]
    expect: {table: [{_change_type: delete, id: 1}], events: []}
  - name: a preimage deletes only a key that has changed
    given:
      - {_change_type: update_preimage, id: 1, amount: 10, email: a, note: "5"}
      - {_change_type: update_postimage, id: 1, amount: 10, email: b, note: "5"}
    expect:
      table: [{id: 1, amount: 10, email: b, share: 10, size: 5}]
      by_email: [{_change_type: delete, email: a}, {id: 1, amount: 10, email: b, share: 10, size: 5}]
  - name: other rows are as strict as ever, and a truncation is refused
    given: [{_change_type: insert, id: 1}, {_change_type: truncate}]
    refused: [has no field, truncated]
  - name: fails if a delete is expected as a row
    given: [{_change_type: delete, id: 1}]
    expect: {table: [{id: 1}]}
