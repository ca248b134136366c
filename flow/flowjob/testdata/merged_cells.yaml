flow: merged_cells
sources:
  north: {files: {path: north.csv, format: csv, fields: {id: long, note: "string?"}}}
  south: {kafka: {topic: south, fields: {id: long}}}
  west: {files: {path: west.xlsx, format: excel, fields: {id: long}}}
steps: [{where: id > 0 and optional(gone) is null}]
sink: {kafka: {topic: merged}}
tests:
  - given: {north: [{id: 1, note: a}, {id: 0, note: b}], south: [{id: 2, more: 7}, {id: 3, gone: true}], west: [{id: 4}]}
    expect: [{id: 1, note: a, gone: null}, {id: 2, note: null, gone: null, more: 7}, {id: 4, note: null, gone: null}]
