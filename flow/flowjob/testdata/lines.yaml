# Lines stand in tests as the source has them, or as the fields that it makes of them.
flow: lines
sources:
  log: {tail: {path: /var/log/app.log, match: '(?P<n>\d+) (?P<text>.*)'}}
  port: {lines: "127.0.0.1:5515"}
steps:
  - select: {n: cast(optional(n) as long), text: "coalesce(cast(optional(text) as string), cast(optional(line) as string))"}
sink: {kafka: out}
errors: {kafka: refused}
tests:
  - given:
      log: [5 abc, {n: 6, text: d}, "{7 e"]
      port: [8 f, {line: g}]
    expect: [{n: 5, text: abc}, {n: 6, text: d}, {n: 7, text: e}, {n: null, text: 8 f}, {n: null, text: g}]
  - given: {log: [nothing, "1 a"]}
    expect: [{n: 1, text: a}]
    refused: [it does not match]
