apiVersion: v2
name: weir
description: Exactly-once stream processing from Kafka to Delta Lake
type: application
version: 0.4.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/weirstream/weir
