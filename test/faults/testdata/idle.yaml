flow: idle
parameters: {life: none}
source:
  kafka: {topic: in, fields: {id: long}}
steps:
  - select: {id: id, life: ":life"}
sinks:
  topic: {kafka: {topic: out}}
