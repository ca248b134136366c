flow: rename
source: {kafka: {topic: a, fields: {a: long, b: string}}}
steps:
  - rename: {a: b, b: a, user name: user}
  - where: user != 'bot'
sink: {kafka: b}
tests:
  - given:
      - {a: 1, b: x, user name: ann, user: old, more: 1}
      - {a: 1, b: x, user name: bot}
      - {a: 1, b: x}
    expect: [{b: 1, a: x, user: ann, more: 1}]
    refused: [user name]
