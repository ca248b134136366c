flow: changes-spread
source: {mysql: {table: stock, fields: {id: long}}}
steps:
  - sample: 0.000001%
  - select: [id]
  - spread: evenly
sinks: {a: {kafka: {topic: a, key: id}}, b: {kafka: {topic: b, key: id}}}
tests:
  - name: an update that is not in the sample is a delete in every sink
    given: [{id: 1}, {_change_type: update_postimage, id: 2}]
    expect: {a: [{_change_type: delete, id: 2}], b: [{_change_type: delete, id: 2}]}
