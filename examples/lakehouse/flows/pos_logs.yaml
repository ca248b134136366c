flow: pos_logs
source:
  kafka: {topic: pos_logs, fields: {till: string, at: timestamp, line: string}}
steps:
  - select: {till: till, at: at, line: line}
sink:
  delta: {table: bronze.pos_logs}
