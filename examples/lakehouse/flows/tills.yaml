# The tills' logs: what they put into a folder goes to a topic, and the files are renamed.
flow: till_logs
parameters: {folder: weir-data/tills}
source:
  files: {path: "${folder}/*.jsonl", watch: 1s, after: rename, fields: {till: string, at: timestamp, line: string}}
sink:
  kafka: {topic: pos_logs, key: till}
