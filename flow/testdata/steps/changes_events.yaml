flow: changes-events
source: {postgres: {table: orders, fields: {id: long}}}
steps:
  - select: {id: id, gone: "_change_type = 'delete'"}
sinks:
  soft: {postgres: {table: soft, key: id}}
  hard: {postgres: {table: hard, key: id, changes: apply}}
tests:
  - name: a flow that reads the change type gets events, unless a sink says otherwise
    given: [{_change_type: delete, id: 1}]
    expect: {soft: [{id: 1, gone: true}], hard: [{_change_type: delete, id: 1}]}
