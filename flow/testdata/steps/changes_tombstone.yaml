flow: changes-tombstone
source: {kafka: {topic: users, fields: {age: long}}}
steps:
  - where: age >= 18
  - {name: same, script: {command: [cat], fields: {age: long}}}
sinks: {adults: {kafka: adults}, unkeyed: {kafka: {topic: all, inherit: none}}, files: {files: /tmp/users}}
tests:
  - name: a tombstone reaches only the sinks with a key, and a filtered record does not become one
    given: [{age: 20}, {age: 10}, {_change_type: delete}]
    expect: {adults: [{age: 20}, {_change_type: delete}], unkeyed: [{age: 20}], files: [{age: 20}]}
