flow: changes-published
source: {postgres: {table: orders, fields: {id: long}}}
sink: {kafka: {topic: changes, key: id}}
tests:
  - name: records that keep their change type are events for a topic
    given: [{_change_type: update_preimage, id: 1}, {_change_type: update_postimage, id: 2}]
    expect: [{_change_type: update_preimage, id: 1}, {_change_type: update_postimage, id: 2}]
