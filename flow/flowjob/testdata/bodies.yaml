# Records of a webhook and of a topic can be anything where the flow says so.
flow: bodies
sources:
  hook: {webhook: {address: "127.0.0.1:8090", path: /in, format: text}}
  topic: {kafka: {topic: in, format: text}}
sink: console
tests:
  - given:
      hook: ['[1,2]', "a,b\n1,2", '<a/>']
      topic: ['{"a":1}', 'b']
    expect: [{line: "[1,2]"}, {line: "a,b\n1,2"}, {line: <a/>}, {line: '{"a":1}'}, {line: b}]
