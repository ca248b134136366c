flow: merged_elements
sources: {north: {kafka: {topic: north}}, south: {kafka: {topic: south}}}
steps: [{each: "$[*]"}]
sink: {kafka: {topic: merged}}
tests:
  - given: {north: [[{id: 1}, {id: 2}]], south: [[{id: 3}]]}
    expect: [{id: 1}, {id: 2}, {id: 3}]
