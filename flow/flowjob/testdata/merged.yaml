flow: merged
sources:
  north: {kafka: {topic: north, fields: {id: long, note: "string?"}}}
  south: {kafka: {topic: south, fields: {cents: "long?", id: long}}}
steps: [{select: {id: id, note: "coalesce(note, '-')", euros: cents / 100}}]
sink: {delta: {table: merged}}
tests:
  - given: {north: [{id: 1, note: a}, {id: 2, cents: 250}], south: [{id: 3}, {id: 4, note: b, cents: 100}]}
    expect: [{id: 1, note: a, euros: null}, {id: 2, note: "-", euros: 2.5}, {id: 3, note: "-", euros: null}, {id: 4, note: b, euros: 1}]
  - name: what must be there is refused in each
    given: {north: [{note: a}], south: [{cents: x, id: 1}]}
    expect: []
    refused: [no field "id", "\"x\" is no long"]
